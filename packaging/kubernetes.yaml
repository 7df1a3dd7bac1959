# SPDX-License-Identifier: Apache-2.0
# Three Firn nodes with mutual TLS. Needs the Secret firn-tls: see docs/server/kubernetes.md.
# Generated from packaging/chart with its default values, so make changes there.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "firn"
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: "firn"}
---
apiVersion: v1
kind: Service
metadata:
  name: "firn"
  labels: {app.kubernetes.io/name: "firn"}
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  # Nodes must resolve each other to elect a leader, and are not ready until they have one.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: "firn"}
  ports:
    - {name: client, port: 7101}
    - {name: etcd, port: 2379}
    - {name: peer, port: 7201}
    - {name: http, port: 7301}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "firn"
spec:
  serviceName: "firn"
  replicas: 3
  # The first pod cannot become ready until a second one runs.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: "firn"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: "firn"}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # A graceful shutdown takes at most --drain (10 seconds by default) plus 20 seconds.
      terminationGracePeriodSeconds: 40
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: "firn"}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: "firn"}
      containers:
        - name: firn
          image: firn
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [firn, serve]
          args:
            - --join=firn-0.$(DOMAIN):7101,firn-1.$(DOMAIN):7101,firn-2.$(DOMAIN):7101
            # The volume's root belongs to root, and may contain lost+found.
            - --data=/var/lib/firn/data
            - --bootstrap=majority
            # [::] stands for all IPv4 and IPv6 addresses, whichever the pod has.
            - --listen=[::]:7101
            - --advertise=$(POD).$(DOMAIN):7101
            - --etcd-listen=[::]:2379
            - --etcd-advertise=$(POD).$(DOMAIN):2379
            - --peer-listen=[::]:7201
            - --peer-advertise=$(POD).$(DOMAIN):7201
            - --http-listen=[::]:7301
            - --insecure=false
            - --tls-certificate=/etc/firn/tls/tls.crt
            - --tls-key=/etc/firn/tls/tls.key
            - --tls-client-ca=/etc/firn/tls/ca.crt
            - --peer-tls-certificate=/etc/firn/tls/tls.crt
            - --peer-tls-key=/etc/firn/tls/tls.key
            - --peer-tls-ca=/etc/firn/tls/ca.crt
            - "--memory=1GiB"
            - "--tls-client-certificates=required"
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: DOMAIN
              value: firn.$(NAMESPACE).svc.cluster.local
            - name: FIRN_ENDPOINTS
              value: firn-0.$(DOMAIN):7101,firn-1.$(DOMAIN):7101,firn-2.$(DOMAIN):7101
            - {name: FIRN_CLIENT_TLS_CA, value: /etc/firn/tls/ca.crt}
            - {name: FIRN_CLIENT_TLS_CERT, value: /etc/firn/tls/tls.crt}
            - {name: FIRN_CLIENT_TLS_KEY, value: /etc/firn/tls/tls.key}
          ports:
            - {name: client, containerPort: 7101}
            - {name: etcd, containerPort: 2379}
            - {name: peer, containerPort: 7201}
            - {name: http, containerPort: 7301}
          # /livez also succeeds during startup and without a quorum, when a restart would not help.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            limits:
              memory: 3Gi
            requests:
              cpu: "1"
              memory: 3Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/firn}
            - {name: tls, mountPath: /etc/firn/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: "firn-tls", defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: "20Gi"}
