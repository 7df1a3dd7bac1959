# SPDX-License-Identifier: Apache-2.0
"""Reads an auth token as editors and shells save it: with a byte order mark or line ends."""
import codecs


def read_token(saved: str | bytes) -> str:
    """Returns the bare token. Raises ValueError, without quoting it, if gRPC cannot send it."""
    if isinstance(saved, bytes):
        is_utf16 = saved.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
        saved = saved.decode("utf-16" if is_utf16 else "utf-8", errors="replace")
    # The second form is UTF-8's mark as open() decodes it on Windows.
    token = saved.removeprefix("\ufeff").removeprefix("\xef\xbb\xbf").strip(" \t\r\n")
    for offset, character in enumerate(token):
        if not " " <= character <= "~":
            raise ValueError(f"the token must be one line of printable ASCII, but has "
                             f"{character!a} at offset {offset}; use the output of "
                             "'firn etcd token'")
    return token
