include: listeners.yaml
