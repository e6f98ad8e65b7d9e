# A program that speaks Redis, with a peer as its sidecar. It needs Kubernetes 1.29, and ../kubernetes/seeds.yaml.
# Replace the container `app` with your program. It connects to loopback, and never sees the secret.
# Apply disruption-budget.yaml too.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: redis-app
  labels: { app: redis-app }
spec:
  replicas: 3
  selector:
    matchLabels: { app: redis-app }
  template:
    metadata:
      labels: { app: redis-app }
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
            matchLabels: { app: redis-app }
      initContainers:
        - name: hearsay
          image: hearsay:3.0.0
          # This makes it a sidecar: it starts before the program, and ends after it.
          restartPolicy: Always
          args:
            - peer
            - --redis=6379
            # Only the containers of this pod reach its loopback interface, so the Redis port needs no password.
            - --redis-insecure
            # The containers of a pod share their ports, and the program may want 8080.
            - --http=[::]:7947
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            # The same as in seeds.yaml.
            - name: HEARSAY_NETWORK
              value: example-$(NAMESPACE)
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
            - { name: hearsay-http, containerPort: 7947 }
          # The program starts when the Redis port is open. Its commands wait there until the peer has joined.
          # Not /readyz: that needs another peer, so the first pod would never start.
          startupProbe:
            httpGet: { path: /healthz, port: hearsay-http }
            periodSeconds: 1
            failureThreshold: 120
          livenessProbe:
            httpGet: { path: /healthz, port: hearsay-http }
            timeoutSeconds: 5
          resources:
            requests: { cpu: 50m, memory: 96Mi }
            # Messages of many megabytes need more.
            limits: { memory: 512Mi }
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: secret, mountPath: /run/secrets/hearsay, readOnly: true }
      containers:
        - name: app
          image: redis:7-alpine
          command: [redis-cli, -u, "redis://127.0.0.1:6379", subscribe, news]
          securityContext: *confined
      volumes:
        - name: secret
          secret: { secretName: hearsay, defaultMode: 0440 }
