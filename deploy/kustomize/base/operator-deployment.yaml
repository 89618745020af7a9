# One of the two acts, by a Lease; the other one takes over. Both may be there at once, so an update needs no gap.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: stowplan-operator
  namespace: stowplan-system
  labels:
    app.kubernetes.io/name: stowplan-operator
spec:
  replicas: 2
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: stowplan-operator
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: stowplan-operator
        app.kubernetes.io/part-of: stowplan
      annotations:
        # The Cluster Autoscaler never removes the node of a pod with an emptyDir that is not listed here.
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: work,tmp
    spec:
      serviceAccountName: stowplan-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      # Pods that wait for this one must not be able to push it out.
      priorityClassName: system-cluster-critical
      # Workers stop taking pods at once and wait for the answers to what they have sent.
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: stowplan-operator
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: operator
        image: stowplan
        imagePullPolicy: IfNotPresent
        args:
        - operator
        - --namespace=$(NAMESPACE)
        - --runtime=child
        - --work-dir=/var/run/stowplan
        - --bind=0.0.0.0:8080
        # Where URLs in profiles may lead is set by --deny-url-network=CIDR, --allow-url-network=CIDR and their like:
        # docs/security.md. An overlay adds them.
        env:
        - name: NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        # Workers that are Deployments inherit this pod's node selector, tolerations, pull secrets and environment.
        - name: STOWPLAN_POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        # Simulations that run as Jobs send their results here.
        - name: STOWPLAN_POD_IP
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: status.podIP
        # Filled in by the kustomization.
        - name: STOWPLAN_WORKER_IMAGE
          value: stowplan
        ports:
        - name: http
          containerPort: 8080
          protocol: TCP
        startupProbe:
          httpGet: {path: /healthz, port: http}
          periodSeconds: 2
          failureThreshold: 60
        livenessProbe:
          httpGet: {path: /livez, port: http}
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        readinessProbe:
          httpGet: {path: /readyz, port: http}
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          requests:
            cpu: 250m
            memory: 512Mi
          limits:
            # The workers are in here too. No limit of cpu: a scheduler that is throttled loses its Lease.
            memory: 2Gi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: work
          mountPath: /var/run/stowplan
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: work
        emptyDir:
          sizeLimit: 64Mi
      # A running Simulation may write 512Mi.
      - name: tmp
        emptyDir:
          sizeLimit: 1Gi
