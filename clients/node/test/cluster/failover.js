'use strict'
// FIRN_PID is the leader of three nodes, and the first one in FIRN_URL.

const test = require('tape')
const { FirnLevel } = require('../..')
const { codeOf } = require('../helpers')

test('a dead leader loses snapshots, but no write and no transact', async function (t) {
  const db = new FirnLevel(process.env.FIRN_URL)
  t.teardown(() => db.close())
  await db.put('log', '')
  const snapshot = db.snapshot()
  await snapshot.sequence()
  const parts = Array.from({ length: 1000 }, (_, i) => `${i},`)
  let appends
  let runs = 0
  await db.transact(async (transaction) => {
    await transaction.get('a')
    if (++runs === 1) {
      appends = parts.map(part => db.append('log', part))
      await appends[0]
      process.kill(Number(process.env.FIRN_PID), 'SIGKILL')
      await Promise.all(appends)
    }
    await transaction.get('b').catch(() => { throw new Error('of the body') })
    await transaction.add('commits', 1)
  })
  t.same([runs, await db.getMany(['commits', 'log'])], [2, ['1', parts.join('')]])
  t.is(await codeOf(db.get('a', { snapshot })), 'FIRN_SNAPSHOT_LOST')
})
