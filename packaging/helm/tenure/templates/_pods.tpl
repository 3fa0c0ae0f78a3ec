{{/* What the pods of the members and of the hooks share. The defaults pass the Pod Security Standard "restricted". */}}

{{- define "tenure.image" -}}
{{- $missing := "Name the image of tenure: --set image=registry.example/tenure/tenured:VERSION, or set image.repository" }}
{{- if kindIs "map" .Values.image }}
{{- $path := required $missing .Values.image.repository }}
{{- with (.Values.global).imageRegistry }}
{{- $path = print (trimSuffix "/" .) "/" (regexReplaceAll "^([^/]*[.:][^/]*|localhost)/" $path "") }}
{{- end }}
{{- $tag := .Values.image.tag | default .Chart.AppVersion -}}
image: {{ print $path ":" (kindIs "string" $tag | ternary $tag (toJson $tag)) | quote }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- else -}}
image: {{ required $missing .Values.image | quote }}
{{- end }}
{{- end }}

{{/* Arguments: a list of the defaults and the user's map. A field of that replaces the default, and "" or null removes it. */}}
{{- define "tenure.override" -}}
{{- $all := first . }}
{{- range $key, $value := last . }}
{{- $_ := set $all $key $value }}
{{- if has (toJson $value) (list "null" `""`) }}{{ $_ = unset $all $key }}{{ end }}
{{- end }}
{{- toJson $all }}
{{- end }}

{{/* It ends with the list of volumes, so the caller can add one. */}}
{{- define "tenure.pod" -}}
{{- $context := dict "runAsNonRoot" true "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532
      "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- $secrets := list }}
{{- /* No global value applies to an image given as one name: a pod with pull secrets loses those of its service account. */}}
{{- $inherited := and (kindIs "map" .Values.image) (.Values.global).imagePullSecrets }}
{{- range concat (.Values.imagePullSecrets | default list) ($inherited | default list) }}
{{- $secrets = append $secrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ include "tenure.override" (list $context .Values.podSecurityContext) }}
{{- with (.Values.serviceAccount).name }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with $secrets }}
imagePullSecrets: {{ uniq . | toJson }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
volumes:
  - name: key
    secret: {secretName: {{ include "tenure.keySecret" . | quote }}, defaultMode: 288} # 0440
  {{- range .Values.volumes }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* It ends with the list of mounts, so the caller can add one. */}}
{{- define "tenure.container" -}}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{- include "tenure.image" . }}
securityContext: {{ include "tenure.override" (list $context .Values.securityContext) }}
volumeMounts:
  - {name: key, mountPath: /etc/tenure, readOnly: true}
  {{- range .Values.volumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* A pod that runs `tenure` as root of the store. Arguments: root, args, envFrom, restartPolicy. */}}
{{- define "tenure.hookPod" -}}
{{- $values := .root.Values }}
{{- $release := dict "app.kubernetes.io/part-of" .root.Release.Name }}
{{- $selector := include "tenure.hookSelector" .root | fromYaml }}
{{- /* A ResourceQuota demands the same kinds of requests and limits of each pod. */}}
{{- $small := dict "requests" (dict "cpu" "10m" "memory" "64Mi") "limits" (dict "memory" "64Mi") }}
{{- $resources := mergeOverwrite ($values.resources | default dict | deepCopy) $small ((.root.Values.hooks).resources | default dict) -}}
metadata:
  labels: {{ include "tenure.strings" (list $release $values.commonLabels $values.podLabels ($values.hooks).podLabels $selector) }}
  annotations: {{ include "tenure.strings" (list $values.commonAnnotations $values.podAnnotations ($values.hooks).podAnnotations) }}
spec:
  restartPolicy: {{ .restartPolicy | default "Never" }}
  {{- include "tenure.pod" .root | nindent 2 }}
  {{- /* A rule that keeps the members apart could leave no node for a hook. */}}
  {{- with ($values.affinity).nodeAffinity }}
  affinity: {nodeAffinity: {{ toJson . }}}
  {{- end }}
  containers:
    - name: tenure
      {{- include "tenure.container" .root | nindent 6 }}
      command: [tenure]
      args: {{ toJson .args }}
      env:
        - {name: TENURE_CLUSTER_KEY_FILE, value: /etc/tenure/cluster.key}
        {{- range $values.extraEnv }}
        - {{ toJson . }}
        {{- end }}
      {{- with .envFrom }}
      envFrom: {{ toJson . }}
      {{- end }}
      resources: {{ toJson $resources }}
{{- end }}

{{/* The spec of a Job. Arguments: those of tenure.hookPod. */}}
{{- define "tenure.job" -}}
backoffLimit: 0
ttlSecondsAfterFinished: 86400 # a failed one keeps its log so long
template:
  {{- include "tenure.hookPod" . | nindent 2 }}
{{- end }}
