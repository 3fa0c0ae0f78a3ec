{{- /*
An upgrade corrects a failed install. A rolling update would replace the last pod, and wait for ever:
that pod is not ready until the others run, too. So this hook takes the place of the StatefulSet, and
is deleted. Helm then creates the StatefulSet again, and all pods start at once. Their volumes stay.
*/}}
{{- if include "tenure.installHasFailed" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "tenure.name" . }}
  {{- include "tenure.metadata" (dict "root" . "annotations" (dict
        "helm.sh/hook" "pre-upgrade"
        "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded")) | nindent 2 }}
spec:
  serviceName: {{ include "tenure.name" . }}
  replicas: 0
  selector:
    matchLabels:
      {{- include "tenure.hookSelector" . | nindent 6 }}
  template:
    {{- include "tenure.hookPod" (dict "root" . "args" (list "--version") "restartPolicy" "Always") | nindent 4 }}
{{- end }}
