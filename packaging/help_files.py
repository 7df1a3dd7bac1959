# SPDX-License-Identifier: Apache-2.0
"""Generates man pages and shell completions from the program's --help.

usage: help_files.py [EMULATOR...] PROGRAM VERSION SHARE
"""
import gzip
import pathlib
import sys

import command_line
import completions
import manual_pages


def main() -> None:
    *program, version, share = sys.argv[1:]
    whole = command_line.read_program(program)
    files = {f"man/man1/{name}.1.gz": text
             for name, text in manual_pages.pages(whole, version).items()}
    files["bash-completion/completions/firn"] = completions.bash(whole)
    files["zsh/vendor-completions/_firn"] = completions.zsh(whole)
    files["fish/vendor_completions.d/firn.fish"] = completions.fish(whole)
    for name, text in files.items():
        path = pathlib.Path(share, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        content = text.encode()
        path.write_bytes(gzip.compress(content, mtime=0) if path.suffix == ".gz" else content)


if __name__ == "__main__":
    main()
