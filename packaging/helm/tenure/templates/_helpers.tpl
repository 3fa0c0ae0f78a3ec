{{/*
Names and labels. _pods.tpl has what the pods share.

`helm upgrade --reuse-values` takes the defaults of the former chart. So any value that 0.5.0 lacks
may be missing, and the templates repeat its default.
*/}}

{{/* The name of the StatefulSet. The names of all other objects begin with it. */}}
{{- define "tenure.name" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-tenure") (contains "tenure" .Release.Name) }}
{{- if or (gt (len $name) 48) (not (regexMatch "^[a-z][a-z0-9-]*$" $name)) }}
{{- fail (printf "%s can't name the pods and Services. Choose a release name of at most 41 letters, digits and hyphens that begins with a letter" $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{- define "tenure.selector" -}}
app.kubernetes.io/name: tenure
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The pods of the hooks. The Services and the PodDisruptionBudget must not select them. */}}
{{- define "tenure.hookSelector" -}}
app.kubernetes.io/name: tenure-check
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Merges a list of maps, of which a later one wins. `--set a=1` gives a number, so each value becomes a string. */}}
{{- define "tenure.strings" -}}
{{- $all := dict }}
{{- range . }}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{- $_ := set $all $key (kindIs "string" $value | ternary $value (toJson $value)) }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson $all }}
{{- end }}

{{/* The namespace, labels and annotations of each object. Arguments: root, and its own labels and annotations. */}}
{{- define "tenure.metadata" -}}
{{- $release := dict "app.kubernetes.io/version" .root.Chart.AppVersion "app.kubernetes.io/managed-by" .root.Release.Service }}
{{- $selector := include "tenure.selector" .root | fromYaml -}}
namespace: {{ .root.Release.Namespace | quote }}
labels: {{ include "tenure.strings" (list .root.Values.commonLabels $release $selector .labels) }}
{{- with include "tenure.strings" (list .root.Values.commonAnnotations .annotations) | fromJson }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The names of the members, with commas. */}}
{{- define "tenure.members" -}}
{{- range $i := until (int .Values.replicas) }}{{ if $i }},{{ end }}{{ include "tenure.name" $ }}-{{ $i }}{{ end }}
{{- end }}

{{- define "tenure.clientHost" -}}
{{ include "tenure.name" . }}-clients.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "tenure.keySecret" -}}
{{ .Values.keySecret | default (print (include "tenure.name" .) "-key") }}
{{- end }}

{{- define "tenure.backupClaim" -}}
{{ .Values.backup.existingClaim | default (print (include "tenure.name" .) "-backups") }}
{{- end }}

{{/* The spec of a claim. Arguments: accessMode, size, className, and the global values that apply. */}}
{{- define "tenure.claim" -}}
accessModes: [{{ .accessMode }}]
{{- with coalesce .className (.global).storageClass (.global).defaultStorageClass }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size | quote }}}
{{- end }}

{{/* Not empty if the release exists, but its members have never been up, and none is ready. */}}
{{- define "tenure.installHasFailed" -}}
{{- $name := include "tenure.name" . }}
{{- $exists := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-running") }}
{{- $founded := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-founded") }}
{{- $ready := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "status" "readyReplicas" 0 }}
{{- if and $exists (not $founded) (not $ready) }}true{{ end }}
{{- end }}
