{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if .Values.backup.url -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ print .Release.Name "-backup" | quote }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: {{ int .Values.backup.deadlineSeconds }}
      template:
        metadata:
          # With the servers' label, the Service and the disruption budget would count this pod.
          labels: {app.kubernetes.io/name: {{ print .Release.Name "-backup" | quote }}}
        spec:
          {{- include "firn.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "firn.container" . | nindent 14 }}
              command:
                - sh
                - -ec
                - |
                  url=$PREFIX$(date -u +%Y%m%dT%H%M%SZ).firn$PARAMETERS
                  firn backup "$url"
                  firn restore "$url" --check
              env:
                {{- include "firn.variables" . | nindent 16 }}
                - {name: PREFIX, value: {{ include "firn.prefix" .Values.backup.url | quote }}}
                - {name: PARAMETERS, value: {{ regexFind "[?].*" .Values.backup.url | quote }}}
              resources:
                requests: {cpu: 100m, memory: 256Mi}
                limits: {memory: 1Gi}
              volumeMounts:
                {{- include "firn.secretMounts" . | nindent 16 }}
          volumes:
            {{- include "firn.secretVolumes" (dict "tls" (print .Release.Name "-root") "Values" .Values) | nindent 12 }}
{{- end }}
