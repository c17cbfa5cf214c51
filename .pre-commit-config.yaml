# `.venv/bin/pre-commit install` makes git run this before each commit.
repos:
  - repo: local
    hooks:
      - id: check
        name: make check
        entry: make check
        language: system
        always_run: true
        pass_filenames: false
