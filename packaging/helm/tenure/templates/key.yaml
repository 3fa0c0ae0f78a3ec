{{- /*
The cluster key, unless the user gives one. It is generated once: an upgrade, and an install after
an uninstall, find it in the cluster. Without a cluster, lookup finds nothing, and each rendering
would make another key. A cluster answers a request for a list even if the list is empty.
*/}}
{{- if not .Values.keySecret }}
{{- $name := include "tenure.keySecret" . }}
{{- $found := lookup "v1" "Secret" .Release.Namespace $name }}
{{- if not (or $found (lookup "v1" "Secret" .Release.Namespace "")) }}
{{- fail (printf "Rendering without a cluster needs a given key. Run: openssl rand -hex 32 | kubectl create secret generic %s --from-file=cluster.key=/dev/stdin. Then set keySecret=%s" $name $name) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  {{- include "tenure.metadata" (dict "root" . "annotations" (dict
        "helm.sh/resource-policy" "keep")) | nindent 2 }}
data:
  {{- if $found }}
  cluster.key: {{ dig "data" "cluster.key" "" $found | required (printf "The Secret %s has no entry cluster.key. Add it, or delete the Secret" $name) }}
  {{- else }}
  cluster.key: {{ randBytes 32 | sha256sum | b64enc }}
  {{- end }}
{{- end }}
