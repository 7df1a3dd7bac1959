# SPDX-License-Identifier: Apache-2.0
"""The types of arguments that the engine and `firn.aio` share. They are not in `_engine.pyi`,
because `inspect.signature` evaluates the annotations of `firn.aio`."""
import datetime
import os
import typing

type _Path = str | bytes | os.PathLike[str] | os.PathLike[bytes]
type _Time = float | datetime.timedelta
type _Durability = typing.Literal["process", "disk"]
type _Compression = typing.Literal["none", "lz4", "zstd", "dense"]
