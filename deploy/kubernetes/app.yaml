# An application without volumes, next to seeds.yaml and queue.yaml. To run without those, use ../app/kubernetes.yaml.
# This example prints what is published on `news`.
# Replace the image and `args` with your program. The variables and the secret's file are the same for it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: hearsay-app
  labels: { app: hearsay-app }
spec:
  replicas: 3
  # Meanwhile a new peer fetches the messages of the last minutes.
  minReadySeconds: 10
  strategy:
    # A new peer joins before an old one leaves.
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: hearsay-app }
  template:
    metadata:
      labels: { app: hearsay-app }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: hearsay-app }
      containers:
        - name: app
          image: hearsay:3.0.0
          args:
            - peer
            - --subscribe=news
            - --http=[::]:8080
          env:
            # One name for each deployment, the same in all manifests. Namespaces share the cluster's IPs.
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - name: HEARSAY_NETWORK
              value: example-$(NAMESPACE)
            - name: HEARSAY_SEEDS
              value: hearsay-seed-0.hearsay-seed:5001,hearsay-seed-1.hearsay-seed:5001,hearsay-seed-2.hearsay-seed:5001
            # Empty, so that a program with a default directory stores no jobs in its pod. They belong to queue.yaml.
            - { name: HEARSAY_DATA_DIR, value: "" }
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
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
          resources:
            requests: { cpu: 50m, memory: 96Mi }
            # Room for a full backlog of `dispatch`, so that it rejects with `busy` before the pod is killed.
            limits: { memory: 768Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: secret, mountPath: /run/secrets/hearsay, readOnly: true }
      volumes:
        - name: secret
          secret: { secretName: hearsay, defaultMode: 0440 }
---
# `kubectl drain` ignores the rollout strategy, and would otherwise evict all pods of a node at once.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hearsay-app
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: hearsay-app }
