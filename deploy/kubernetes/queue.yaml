# Three replicas of the queue `mail`, each with a data directory on its own volume. They store jobs and run none.
# They are for an application that autoscales or has no volumes. Any other stores its own queues: ../app/kubernetes.yaml.
# See docs/operate/queues.md.
apiVersion: v1
kind: Service
metadata:
  name: hearsay-queue
  labels: { app: hearsay-queue }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: hearsay-queue }
  ports:
    - { name: hearsay, port: 7946 }
    - { name: hearsay-udp, port: 7946, protocol: UDP }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hearsay-queue
  labels: { app: hearsay-queue }
spec:
  # One more than --copies, so that the queue stays available while a pod restarts.
  replicas: 3
  serviceName: hearsay-queue
  # After an outage, any of the volumes may have the newest log, so all pods start together.
  # Updates go one by one, but may not wait for a pod that was down before: see docs/operate/queues.md.
  podManagementPolicy: Parallel
  # A replica that crashes soon after its start stops the rollout. Kubernetes before 1.34 ignores this with `Parallel`.
  minReadySeconds: 15
  selector:
    matchLabels: { app: hearsay-queue }
  template:
    metadata:
      labels: { app: hearsay-queue }
    spec:
      automountServiceAccountToken: false
      # Longer than --drain-timeout, so that the handover is not cut short.
      terminationGracePeriodSeconds: 70
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        # Otherwise each start makes the files accessible to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # A volume may tie its pod to a node for good, so two replicas must not begin on the same one.
      # On a cluster with fewer than three nodes, this rule puts several on one node.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: { app: hearsay-queue }
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: hearsay-queue }
      containers:
        - name: replica
          image: hearsay:3.0.0
          args:
            - queue
            - replica
            # It also keeps any other queue or store of the network. BullMQ's queues have a prefix, as in bull:mail.
            - mail
            - --copies=2
            - --drain-timeout=60s
            - --http=[::]:8080
          env:
            # One name for each deployment, the same in all manifests. Namespaces share the cluster's IPs.
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - name: HEARSAY_NETWORK
              value: example-$(NAMESPACE)
            - { name: HEARSAY_DATA_DIR, value: /var/lib/hearsay }
            - name: HEARSAY_SEEDS
              value: hearsay-seed-0.hearsay-seed:5001,hearsay-seed-1.hearsay-seed:5001,hearsay-seed-2.hearsay-seed:5001
            # Variables instead of flags, so that `kubectl exec` can run `hearsay doctor` and the other commands.
            - { name: HEARSAY_LISTEN, value: "7946" }
            - { name: HEARSAY_SECRET_FILE, value: /run/secrets/hearsay/secret }
            - { name: HEARSAY_HTTP_TOKEN_FILE, value: /run/secrets/hearsay/http-token }
            - name: HEARSAY_METRICS_TOKEN
              valueFrom:
                secretKeyRef: { name: hearsay, key: metrics-token, optional: true }
          ports:
            - { name: hearsay, containerPort: 7946 }
            - { name: hearsay-udp, containerPort: 7946, protocol: UDP }
            - { name: http, containerPort: 8080 }
          # Replaying the log, or an upgrade, may take longer than the liveness probe allows. This waits for up to ten minutes.
          # Not /healthz: that passes before the replica has opened its files.
          startupProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            timeoutSeconds: 5
            # Longer than the 30 s that a peer with a data directory may stall.
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            # The jobs are on the volume, so this need not grow with your backlog.
            limits: { memory: 768Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/hearsay }
            - { name: secret, mountPath: /run/secrets/hearsay, readOnly: true }
      volumes:
        - name: secret
          secret: { secretName: hearsay, defaultMode: 0440 }
  # Never use emptyDir instead: it is deleted with its pod, although the replica has left jobs in it.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # The queues and stores get half of it, because a snapshot may need a second copy of the database. One queue
          # may fill three quarters of that half. The smallest of the three volumes sets the limit.
          requests: { storage: 10Gi }
---
# `kubectl drain` ignores the rollout strategy, and would otherwise evict all pods of a node at once.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hearsay-queue
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: hearsay-queue }
