{{- $name := include "chaosboard.name" . }}
{{- $rules := .Files.Get "rules.yaml" | fromYaml }}
{{- $subjects := list (dict "kind" "ServiceAccount" "name" $name "namespace" .Release.Namespace) | toJson }}
{{- /* Releases of the same name in two namespaces may both have rights in a third. */}}
{{- $role := ternary $name (printf "%s-%s" $name .Release.Namespace) (eq $name .Release.Namespace) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "chaosboard.labels" (list . "") | nindent 4 }}
{{- range $namespace := .Values.namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $role }}
  namespace: {{ quote $namespace }}
  labels: {{- include "chaosboard.labels" (list $ "") | nindent 4 }}
rules:
  {{- range $right, $own := omit $rules "cordon" }}
  {{- if or (eq $right "view") (get $.Values.rights $right) }}
  # {{ $right }}
  {{- range $own }}
  - {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $role }}
  namespace: {{ quote $namespace }}
  labels: {{- include "chaosboard.labels" (list $ "") | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $role }}}
subjects: {{ $subjects }}
{{- end }}
{{- if .Values.rights.cordon }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}-nodes
  labels: {{- include "chaosboard.labels" (list . "") | nindent 4 }}
rules: {{ toJson $rules.cordon }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}-nodes
  labels: {{- include "chaosboard.labels" (list . "") | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role }}-nodes}
subjects: {{ $subjects }}
{{- end }}
