# Three seeds, each with a name that stays: hearsay-seed-0.hearsay-seed:5001, and so on.
# They need the secret `hearsay` and an image: see docs/operate/deploy.md. ../app/kubernetes.yaml needs no seeds.
apiVersion: v1
kind: Service
metadata:
  name: hearsay-seed
  labels: { app: hearsay-seed }
spec:
  # Headless: each seed has an address of its own.
  clusterIP: None
  # Seeds must be found while they start, and while a certificate has expired.
  publishNotReadyAddresses: true
  selector: { app: hearsay-seed }
  ports:
    - { name: hearsay, port: 5001 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hearsay-seed
  labels: { app: hearsay-seed }
spec:
  replicas: 3
  serviceName: hearsay-seed
  # Seeds don't wait for each other at the first start. In an update the next one waits: peers register with a new seed within 10 seconds.
  podManagementPolicy: Parallel
  # Kubernetes before 1.34 ignores it with `Parallel`: see docs/operate/queues.md.
  minReadySeconds: 15
  selector:
    matchLabels: { app: hearsay-seed }
  template:
    metadata:
      labels: { app: hearsay-seed }
    spec:
      # Seeds don't talk to Kubernetes.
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
            matchLabels: { app: hearsay-seed }
      containers:
        - name: seed
          image: hearsay:3.0.0
          args:
            - seed
            - --port=5001
            - --http=[::]:8080
          env:
            # One name for each deployment, the same in all manifests. Namespaces share the cluster's IPs.
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - name: HEARSAY_NETWORK
              value: example-$(NAMESPACE)
            # Variables instead of flags, so that `kubectl exec` can run `hearsay doctor` and the other commands.
            - { name: HEARSAY_SECRET_FILE, value: /run/secrets/hearsay/secret }
            - { name: HEARSAY_HTTP_TOKEN_FILE, value: /run/secrets/hearsay/http-token }
            - name: HEARSAY_METRICS_TOKEN
              valueFrom:
                secretKeyRef: { name: hearsay, key: metrics-token, optional: true }
          ports:
            - { name: hearsay, containerPort: 5001 }
            - { name: http, containerPort: 8080 }
          # An expired certificate fails readiness only: a restart would not renew it.
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
          resources:
            requests: { cpu: 50m, memory: 96Mi }
            limits: { memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            # The whole folder: Kubernetes never updates a file that is mounted by `subPath`.
            - { name: secret, mountPath: /run/secrets/hearsay, readOnly: true }
      volumes:
        - name: secret
          secret: { secretName: hearsay, defaultMode: 0440 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hearsay-seed
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: hearsay-seed }
