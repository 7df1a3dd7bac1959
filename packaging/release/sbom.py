# SPDX-License-Identifier: Apache-2.0
"""The software bill of materials (SBOM) of one file of a release, as CycloneDX 1.6 in JSON."""
import datetime
import json
import pathlib
import uuid

from components import Component
from steps import sha256

FOLDER = "sbom"


def _hashes(digest: str) -> list[dict[str, str]]:
    return [{"alg": "SHA-256", "content": digest}]


def _entry(component: Component) -> dict[str, object]:
    entry: dict[str, object] = {
        "type": "library", "bom-ref": component.purl, "name": component.name,
        "version": component.version, "supplier": {"name": component.registry}, "purl": component.purl}
    if component.sha256:
        entry["hashes"] = _hashes(component.sha256)
    if component.patches:
        entry["pedigree"] = {"patches": [{"type": "unofficial", "diff": {"text": {"content": text}}}
                                         for text in component.patches]}
    return entry


def write(release: pathlib.Path, artifact: pathlib.Path, inside: list[Component], version: str,
          seconds: int) -> pathlib.Path:
    """The same arguments give the same bytes, because the serial number is a hash of the content."""
    name = str(artifact.relative_to(release))
    entries = {component.purl: _entry(component) for component in inside}
    document = {
        "bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1,
        "metadata": {
            "timestamp": datetime.datetime.fromtimestamp(seconds, datetime.UTC).isoformat(),
            "component": {"type": "file", "bom-ref": name, "name": name,
                          "version": version, "hashes": _hashes(sha256(artifact))}},
        "components": [entries[purl] for purl in sorted(entries)],
        "dependencies": [{"ref": name, "dependsOn": sorted(entries)}]}
    document["serialNumber"] = uuid.uuid5(uuid.NAMESPACE_OID, json.dumps(document)).urn
    file = release / FOLDER / f"{name}.cdx.json"
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(json.dumps(document, indent=2) + "\n", encoding="utf-8")
    return file
