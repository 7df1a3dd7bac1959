# SPDX-License-Identifier: Apache-2.0
"""The file that the cluster client writes a backup to."""
import contextlib
import os
import pathlib
import re
import stat
import tempfile
import typing


def _names_descriptor(path: pathlib.Path) -> bool:
    """Whether an existing path leads to an open descriptor, as /dev/stdout does."""
    while not re.fullmatch(r"/dev/fd|/proc/.+/fd", str(path.parent.resolve())):
        if not path.is_symlink():
            return False
        path = path.parent / path.readlink()
    return True


class BackupFile:
    """A private file that is renamed into place once it is complete. Symbolic links are followed,
    and a replaced file keeps its owner, and its mode unless all could read it. A pipe, a device or
    the file of a descriptor is written directly."""

    def __init__(self, path: str | os.PathLike[str], replace: bool) -> None:
        self._path = pathlib.Path(path)
        self._replace = replace
        self._is_stream = self._path.exists() and not self._path.is_dir() and (
            not self._path.is_file() or _names_descriptor(self._path))
        self._file: typing.IO[bytes] | None = None
        if not self._is_stream:
            self._check_target()
            self._path = self._path.resolve()
            self._file = tempfile.NamedTemporaryFile(
                dir=self._path.parent, prefix=f"{self._path.name}.", suffix=".part", delete=False)
        elif self._path.is_file() and self._path.stat().st_size > 0:
            self._check_target()

    def _check_target(self) -> None:
        if self._path.exists() and not self._replace:
            raise FileExistsError(f"{self._path} already exists: pass replace=True to overwrite it")

    def _opened(self) -> typing.IO[bytes]:
        """Opening a pipe waits for its reader, which the constructor must not."""
        self._file = self._file or self._path.open("wb")
        return self._file

    def write(self, part: bytes) -> None:
        self._opened().write(part)

    def finish(self) -> None:
        file = self._opened()
        file.flush()
        if self._is_stream:
            if self._path.is_file():
                os.fsync(file.fileno())
            return
        # If the owner cannot be kept, the mode might admit other users, so the file stays private.
        with contextlib.suppress(OSError):
            replaced = self._path.stat()
            os.fchown(file.fileno(), replaced.st_uid, replaced.st_gid)
            if not replaced.st_mode & stat.S_IROTH:  # That is only the default of the umask.
                os.fchmod(file.fileno(), stat.S_IMODE(replaced.st_mode))
        os.fsync(file.fileno())
        self._check_target()
        os.rename(file.name, self._path)
        directory = os.open(self._path.parent, os.O_RDONLY)
        try:
            os.fsync(directory)
        finally:
            os.close(directory)

    def close(self) -> None:
        """Discards an unfinished file."""
        if self._file is not None:
            with self._file:
                if not self._is_stream:
                    pathlib.Path(self._file.name).unlink(missing_ok=True)
