{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .Release.Name }}
spec:
  serviceName: {{ quote .Release.Name }}
  replicas: {{ .Values.replicas }}
  # The first pod cannot become ready until a second one runs.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{ include "firn.labels" . }}
  template:
    metadata:
      labels: {{ include "firn.labels" . }}
    spec:
      {{- include "firn.pod" . | nindent 6 }}
      # A graceful shutdown takes at most --drain (10 seconds by default) plus 20 seconds.
      terminationGracePeriodSeconds: {{ include "firn.drainSeconds" . | add 30 }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ include "firn.labels" . }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          {{- if .Values.requireZones }}
          minDomains: 3
          whenUnsatisfiable: DoNotSchedule
          {{- else }}
          whenUnsatisfiable: ScheduleAnyway
          {{- end }}
          labelSelector:
            matchLabels: {{ include "firn.labels" . }}
      containers:
        - name: firn
          {{- include "firn.container" . | nindent 10 }}
          {{- include (ternary "firn.idle" "firn.serve" .Values.maintenance) . | nindent 10 }}
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "firn.variables" . | nindent 12 }}
          ports:
            - {name: client, containerPort: 7101}
            - {name: etcd, containerPort: 2379}
            - {name: peer, containerPort: 7201}
            - {name: http, containerPort: 7301}
            {{- if .Values.monitoring.etcd }}
            - {name: etcd-metrics, containerPort: 2381}
            {{- end }}
          {{- if not .Values.maintenance }}
          # /livez also succeeds during startup and without a quorum, when a restart would not help.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
          {{- end }}
          {{- /* A pod in maintenance is never ready, so a rollout that was started by mistake stops at the first pod. */}}
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/firn}
            {{- include "firn.secretMounts" . | nindent 12 }}
      volumes:
        {{- include "firn.secretVolumes" (dict "tls" (print .Release.Name "-tls") "Values" .Values) | nindent 8 }}
  {{- /* Kubernetes cannot change these templates either, so they get no labels. */}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.volume.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.volume.size }}}
