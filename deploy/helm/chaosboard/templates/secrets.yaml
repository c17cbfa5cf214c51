{{- $name := include "chaosboard.name" . }}
{{- range $server := list "database" "redis" }}
{{- if and (get $.Values $server).url (get $.Values $server).existingSecret }}
{{- fail (printf "Both %s.url and %s.existingSecret are set. Remove one." $server $server) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "chaosboard.labels" (list . "") | nindent 4 }}
data:
  {{- range $key, $value := include "chaosboard.settings" . | fromYaml }}
  {{ $key }}: {{ b64enc $value | quote }}
  {{- end }}
{{- if not .Values.keys.existingSecret }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace (include "chaosboard.keys" .)).data | default dict }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "chaosboard.keys" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "chaosboard.labels" (list . "") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep  # as the volume stays, whose passwords need these keys
data:
  {{- range list "SECRET_KEY" "CHAOSBOARD_SEAL_KEY" "REDIS_PASSWORD" }}
  {{ . }}: {{ get $kept . | default (randBytes 32 | sha256sum | b64enc) | quote }}
  {{- end }}
{{- end }}
