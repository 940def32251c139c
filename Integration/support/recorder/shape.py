"""What others may rely on in an answer: a dictionary from what is told of to the set of its parts.

A part is a key with its type, or with its value where that comes from a fixed set.
"""

import json
import re

# Keys whose values must not change either.
CHOSEN = {"algorithm", "error", "grpc_status", "protocol", "reason", "state", "status", "tls"}
# Keys that are null or not, depending on timing. Only their names are recorded.
NULLABLE = {"last_success", "next_seconds", "ordered_by"}
# Keys that are present only shortly after a request. ReleasedReportTests covers them.
TRANSIENT = {"p50_seconds number", "p99_seconds number"}
TYPES = {str: "text", bool: "true or false", int: "number", float: "number", type(None): "null"}


def of_json(value, name):
    """Returns the parts of each object in a JSON value; the elements of a list are merged into one."""
    shape = {}
    if isinstance(value, list):
        for element in value:
            merge(shape, of_json(element, f"{name}[]"))
    elif isinstance(value, dict):
        shape[name] = {f"{key} {kind(key, part)}" for key, part in value.items()} - TRANSIENT
        for key, part in value.items():
            if key == "checks":
                shape[f"{name} checks"] = set(part)
            # Mappings from names to values of one kind.
            elements = list(part.values()) if key in ["checks", "siblings"] else part
            merge(shape, of_json(elements, f"{name} {key}"))
    return shape


def kind(key, value):
    """Returns the type of a key's value, or the value itself if it must not change."""
    if isinstance(value, (dict, list)):
        return "{}" if isinstance(value, dict) else "[]"
    if key in NULLABLE or key == "error" and (value is None or " " in str(value)):
        return "present"
    # The gossip protocol number grows, and messages for people may be reworded.
    if isinstance(value, int) and key in ["error", "protocol"] or isinstance(value, str) and " " in value:
        return TYPES[type(value)]
    return json.dumps(value) if key in CHOSEN and value is not None else TYPES[type(value)]


def of_metrics(text):
    """Returns the type and the labels of each metric in an exposition."""
    shape, family = {}, ""
    for line in text.splitlines():
        if line.startswith("# TYPE "):
            family, _, counted = line.removeprefix("# TYPE ").partition(" ")
            shape[family] = {counted}
        elif not line.startswith("#"):
            shape[family] |= set(re.findall(r'(\w+)="(?:[^"\\]|\\.)*"', line)) - {"le"}
    return shape


def merge(shape, other):
    """Adds what another one has."""
    for name, parts in other.items():
        shape[name] = shape.get(name, set()) | parts


def write(path, shape):
    """Writes a line for each thing: `NAME: PART, PART`."""
    with open(path, "w", encoding="utf-8") as file:
        file.writelines(f"{name}: {', '.join(sorted(shape[name]))}\n" for name in sorted(shape))
