include: [listeners.yaml, maps.yaml]
