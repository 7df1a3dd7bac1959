// SPDX-License-Identifier: Apache-2.0
// See tests/harness/rows.py.
import { readFileSync } from 'node:fs'
import { FirnLevel } from 'firn-level'

const db = new FirnLevel('rows.db')
if (process.argv.length > 2) {
  for (const [, key, value] of readFileSync(0, 'utf8').matchAll(/([^\t]*)\t([^\n]*)\n/g)) {
    await db.put(key, value)
  }
  await db.compactRange('', '\uffff')
} else {
  for await (const [key, value] of db.iterator()) console.log('%s\t%s', key, value)
}
await db.close()
