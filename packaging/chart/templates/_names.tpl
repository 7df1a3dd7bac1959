{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/*
The only label of the servers. Kubernetes cannot change the selector of a StatefulSet, and
kubernetes.yaml was released with this one.
*/}}
{{- define "firn.labels" -}}
{app.kubernetes.io/name: {{ quote .Release.Name }}}
{{- end }}

{{- define "firn.domain" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The client addresses of all pods, for a container that has the variable DOMAIN. */}}
{{- define "firn.endpoints" -}}
{{- range $number := until (int .Values.replicas) -}}
{{ if $number }},{{ end }}{{ $.Release.Name }}-{{ $number }}.$(DOMAIN):7101
{{- end }}
{{- end }}

{{/* A bucket's URL without its parameters, and with a slash at its end. */}}
{{- define "firn.prefix" -}}
{{ regexReplaceAll "/*([?].*)?$" . "" }}/
{{- end }}
