# SPDX-License-Identifier: Apache-2.0
"""Runs docs/library/nodejs.md with the package in FIRN_NODE_PACKAGE and the sanitizer runtime
FIRN_PRELOAD. from_source_test.py follows the section that builds the package."""
import os
import shlex

import plyvel

from pages import Shell
from programs import save_files

NODEJS = "library/nodejs.md"
# The page mentions these features without a program. They continue its examples.
SHOP = """
import { FirnLevel, tupleEncoding, tupleRange } from 'firn-level'

const db = new FirnLevel('shop.db', { keyEncoding: tupleEncoding, changeRetention: 3_600_000 })
await db.bulkLoad([[['stock', 9n], '5'], [['stock', 10n], '7']]) // Any iterable, in the order of its keys.

const snapshot = db.snapshot()
await db.batch().add(['stock', 9n], -1).append(['log'], 'sold;').write()
console.log((await db.values(tupleRange(['stock'])).all()).join())

for await (const change of db.changesSince(await snapshot.sequence(), { keyEncoding: tupleEncoding })) {
  console.log(change.type, change.key[0], change.endsBatch)
}
await db.close()
"""
CONFLICT = """
import { FirnLevel } from 'firn-level'

const db = new FirnLevel('app.db')
const accounts = await db.keyspace('accounts', { valueEncoding: 'json' })

const transfer = (from, to, amount) => accounts.transact(async (transaction) => {
  const [source = 0, target = 0] = await transaction.getMany([from, to])
  if (source < amount) throw new Error('insufficient funds') // Nothing is written.
  await transaction.put(from, source - amount)
  await transaction.put(to, target + amount)
  await transaction.keyspace(db).put('last-payer', from)
}, { sync: true })

const transaction = await accounts.transaction()
await transaction.put('bob', await transaction.get('bob') * 2)
await transfer('alice', 'bob', 5)
await transaction.commit().catch(error => console.log(error.code))

console.log(await accounts.get('bob'))
await db.close()
"""
BACKUP = """
import { FirnLevel } from 'firn-level'

const db = new FirnLevel('app.db')
const backup = await db.backup('backups') // Shares tables with earlier backups.
await db.checkpoint('copy.db') // Hard links, on the same file system.
await db.close()
await FirnLevel.restore(backup, 'restored.db')

for (const location of ['copy.db', 'restored.db']) {
  const copy = new FirnLevel(location, { readOnly: true })
  await copy.verify() // Checks every checksum.
  await copy.put('key', 'value').catch(error => console.log(error.code))
  await copy.close()
}
"""
UNKNOWN_OPTION = """
import { FirnLevel } from 'firn-level'

const db = new FirnLevel('app.db', { strict: true, userlandOptions: ['tenant'] })
await db.put('key', 'value', { tenant: 'a' })
await db.put('key', 'value', { ttl: 1000 }).catch(error => console.log(error.message))
await db.close()
"""
TWO_HANDLES = """
import { FirnLevel } from 'firn-level'

const db = new FirnLevel('app.db')
await db.open()
await new FirnLevel('app.db').open().catch(error => console.log(error.cause.code))

const reader = new FirnLevel('app.db', { reader: true })
await db.put('greeting', 'hello')
await reader.catchUp()
console.log(await reader.get('greeting'))
await Promise.all([reader.close(), db.close()])
"""


def run_program(shell: Shell, program: str) -> str:
    (shell.directory / "program.mjs").write_text(program)
    return shell.run("node program.mjs")


def check_nodejs(shell: Shell) -> None:
    assert shell.follow(NODEJS, "Store and read data") == "alice@example.com is Alice\n"
    assert shell.follow(NODEJS, "Keyspaces and expiry") == "accounts\n"
    assert run_program(shell, SHOP) == "4,7\nadd stock false\nappend log true\n"
    assert shell.follow(NODEJS, "Transactions") == "30\n"
    assert run_program(shell, CONFLICT) == "FIRN_CONFLICT\n35\n"
    assert shell.follow(NODEJS, "Watch for changes") == "put eu/2 8\n"
    assert run_program(shell, BACKUP) == "LEVEL_READONLY\n" * 2
    assert run_program(shell, UNKNOWN_OPTION).startswith("The option 'ttl' has no effect")
    assert run_program(shell, TWO_HANDLES) == "LEVEL_LOCKED\nhello\n"
    old = plyvel.DB(str(shell.directory / "data"), create_if_missing=True)
    old.put(b"!users!2", b"Bob")
    old.close()
    assert shell.follow(NODEJS, "Migrate from level or classic-level").endswith("\nBob\n")


def test_nodejs_programs_store_lock_and_migrate(shell: Shell) -> None:
    save_files(NODEJS, shell.directory)
    (shell.directory / "node_modules").mkdir()
    (shell.directory / "node_modules/firn-level").symlink_to(os.environ["FIRN_NODE_PACKAGE"])
    preload = shlex.quote(os.environ.get("FIRN_PRELOAD", ""))
    shell.run(f'node() {{ LD_PRELOAD={preload} ASAN_OPTIONS=detect_leaks=0 command node "$@"; }}')
    check_nodejs(shell)
