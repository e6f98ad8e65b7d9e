# An application that stores its own queues: three pods, each with a volume, and no seeds or other servers.
# Replace the image and `command` with your program. It needs the secret `hearsay`: see docs/operate/deploy.md.
apiVersion: v1
kind: Service
metadata:
  name: shop-peers
  labels: { app: shop }
spec:
  # Headless: the name resolves to the addresses of all pods.
  clusterIP: None
  # A pod is not ready until it has found another one, so they must be listed before that.
  publishNotReadyAddresses: true
  selector: { app: shop }
  ports:
    - { name: hearsay, port: 7946 }
    - { name: hearsay-udp, port: 7946, protocol: UDP }
---
# For the application's clients, who must reach only ready pods.
apiVersion: v1
kind: Service
metadata:
  name: shop
  labels: { app: shop }
spec:
  selector: { app: shop }
  ports:
    - { name: api, port: 80, targetPort: api }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop
  labels: { app: shop }
spec:
  # Each pod is a replica of every queue and store, and a job needs two of them.
  # Never autoscale this: scaling down can remove the majority.
  replicas: 3
  serviceName: shop-peers
  # Otherwise the second pod would wait for the first, which is not ready alone.
  # Updates go one by one, but may not wait for a pod that was down before: see docs/operate/queues.md.
  podManagementPolicy: Parallel
  # A pod that crashes soon after its start stops the rollout. Kubernetes before 1.34 ignores this with `Parallel`.
  minReadySeconds: 15
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      automountServiceAccountToken: false
      # Longer than preStop, the last requests and the drain timeout together.
      terminationGracePeriodSeconds: 70
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        # Otherwise each start makes the queues' files accessible to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # A volume may tie its pod to a node for good, so two pods must not begin on the same one.
      # On a cluster with fewer than three nodes, this rule puts several on one node.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: { app: shop }
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: shop }
      containers:
        - name: app
          image: hearsay:3.0.0
          command: [node, /hearsay/example/shop.mjs, api, worker]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            # One name for each deployment. Namespaces share the cluster's IPs.
            - { name: HEARSAY_NETWORK, value: shop-$(NAMESPACE) }
            - { name: HEARSAY_DATA_DIR, value: /var/lib/hearsay }
            - { name: HEARSAY_PEERS, value: "shop-peers:7946" }
            - { name: HEARSAY_LISTEN, value: "7946" }
            - { name: HEARSAY_SECRET_FILE, value: /run/secrets/hearsay/secret }
            - { name: HEARSAY_HTTP_TOKEN_FILE, value: /run/secrets/hearsay/http-token }
            - name: HEARSAY_METRICS_TOKEN
              valueFrom:
                secretKeyRef: { name: hearsay, key: metrics-token, optional: true }
            # The example passes this to `serveAdmin`.
            - { name: ADMIN_PORT, value: "8080" }
          ports:
            - { name: api, containerPort: 3000 }
            - { name: hearsay, containerPort: 7946 }
            - { name: hearsay-udp, containerPort: 7946, protocol: UDP }
            - { name: http, containerPort: 8080 }
          # Reading a large backlog may take longer than the liveness probe allows. This waits for up to ten minutes.
          startupProbe:
            httpGet: { path: /healthz, port: http }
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
          lifecycle:
            # Requests keep arriving until every node has removed the pod from the service.
            preStop:
              exec: { command: [sleep, "5"] }
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            # Each pod keeps all jobs in memory. Raise this with your backlog and your application's needs.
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
  # Use block storage, not NFS. Never use emptyDir: it is deleted with its pod.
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
  name: shop
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: shop }
