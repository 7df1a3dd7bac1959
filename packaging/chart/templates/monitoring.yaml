{{- /*
SPDX-License-Identifier: Apache-2.0
Each file in alerts/ is a link to docs/monitoring, and has a Prometheus job of its own.
*/ -}}
{{- if .Values.monitoring.enabled }}
{{- $jobs := list (dict "name" "firn" "port" 7301 "alerts" "alerts/firn.yml") }}
{{- if .Values.monitoring.etcd }}
{{- $jobs = append $jobs (dict "name" "firn-etcd" "port" 2381 "alerts" "alerts/etcd.yml") }}
{{- end }}
{{- $cluster := dict "namespace" .Release.Namespace "service" .Release.Name }}
---
# A PodMonitor would forget a pod that is deleted or pending, so no alert would report that member.
apiVersion: monitoring.coreos.com/v1alpha1
kind: ScrapeConfig
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  scrapeInterval: 10s
  staticConfigs:
    {{- range $job := $jobs }}
    - labels: {{ merge (dict "job" $job.name) $cluster | toJson }}
      targets:
        {{- range until (int $.Values.replicas) }}
        - {{ $.Release.Name }}-{{ . }}.{{ include "firn.domain" $ }}:{{ $job.port }}
        {{- end }}
    {{- end }}
---
{{- /*
The rules assume that Prometheus scrapes one cluster, but it often has several. So each metric in a
rule gets the labels of this release, and so does each alert.
*/}}
{{- $own := printf "namespace=%q,service=%q" $cluster.namespace $cluster.service }}
{{- $groups := list }}
{{- range $job := $jobs }}
  {{- /* Both ports export Firn's metrics, so without the job a sum would count each twice. */}}
  {{- $scope := printf "job=%q,%s" $job.name $own }}
  {{- range $group := ($.Files.Get $job.alerts | fromYaml).groups | required (print "the chart lacks " $job.alerts ": use the chart of a release or of a whole checkout") }}
    {{- range $rule := $group.rules }}
      {{- $scoped := "" }}
      {{- /* A string is one token, because a label's value may look like the name of a metric. */}}
      {{- range $token := regexFindAll `"[^"]*"|\w+|[^"\w]+` $rule.expr -1 }}
        {{- if regexMatch `^(up$|firn_|etcd_|grpc_server_|process_)` $token }}
          {{- $token = printf "%s{%s}" $token $scope }}
        {{- else if eq $token "ALERTS" }}
          {{- $token = printf "%s{%s}" $token $own }}
        {{- end }}
        {{- $scoped = print $scoped $token }}
      {{- end }}
      {{- $_ := set $rule "expr" (replace "}{" "," $scoped) }}
      {{- $_ := set $rule "labels" (merge (dict) ($rule.labels | default dict) $cluster) }}
    {{- end }}
    {{- $groups = append $groups $group }}
  {{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
