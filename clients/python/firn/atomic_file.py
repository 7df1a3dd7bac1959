# SPDX-License-Identifier: Apache-2.0
"""A file that is renamed into place once it is complete."""
import os
import pathlib
import secrets


class AtomicFile:
    """Writes a temporary file next to `path`, and removes it unless `finish` is called."""

    def __init__(self, path, replace):
        self._path = pathlib.Path(path)
        self._replace = replace
        self._refuse_to_replace()
        self._draft = self._path.with_name(f"{self._path.name}.{secrets.token_hex(4)}.part")
        self._file = open(self._draft, "xb", opener=lambda name, flags: os.open(name, flags, 0o600))

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self._file.close()
        self._draft.unlink(missing_ok=True)

    def _refuse_to_replace(self):
        if self._path.exists() and not self._replace:
            raise FileExistsError(f"{self._path} is there")

    def write(self, data):
        self._file.write(data)

    def finish(self):
        self._file.flush()
        os.fsync(self._file.fileno())
        self._refuse_to_replace()
        self._draft.rename(self._path)
        directory = os.open(self._path.parent, os.O_RDONLY)
        try:
            os.fsync(directory)
        finally:
            os.close(directory)
