{{/*
SPDX-License-Identifier: Apache-2.0
What the pods of the servers and of the backup job have in common.
*/}}

{{- define "firn.pod" -}}
automountServiceAccountToken: false
{{- with .Values.bucket.serviceAccount }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ $field }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "firn.container" -}}
{{- /* toYaml quotes only where it must, and users of kubernetes.yaml replace "image: firn" with sed. */ -}}
image: {{ toYaml .Values.image }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- with .Values.bucket.credentialsSecret }}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
{{- end }}

{{/* With these variables, commands such as `firn status` need no flags in a pod. */}}
{{- define "firn.variables" -}}
- name: NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- name: DOMAIN
  value: {{ .Release.Name }}.$(NAMESPACE).svc.{{ .Values.clusterDomain }}
- name: FIRN_ENDPOINTS
  value: {{ include "firn.endpoints" . }}
- {name: FIRN_CLIENT_TLS_CA, value: /etc/firn/tls/ca.crt}
- {name: FIRN_CLIENT_TLS_CERT, value: /etc/firn/tls/tls.crt}
- {name: FIRN_CLIENT_TLS_KEY, value: /etc/firn/tls/tls.key}
{{- if .Values.bucket.keySecret }}
- {name: FIRN_ARCHIVE_KEY_FILE, value: /etc/firn/key/archive.key}
{{- end }}
{{- end }}

{{/* Kubernetes updates the files of a renewed Secret only in a mount without a subPath. */}}
{{- define "firn.secretMounts" -}}
- {name: tls, mountPath: /etc/firn/tls, readOnly: true}
{{- if .Values.bucket.keySecret }}
- {name: key, mountPath: /etc/firn/key, readOnly: true}
{{- end }}
{{- end }}

{{/* Takes the name of the Secret with the pod's certificate as "tls", and the values as "Values". */}}
{{- define "firn.secretVolumes" -}}
- name: tls
  secret: {secretName: {{ quote .tls }}, defaultMode: 0440}
{{- with .Values.bucket.keySecret }}
- name: key
  secret: {secretName: {{ quote . }}, defaultMode: 0440}
{{- end }}
{{- end }}
