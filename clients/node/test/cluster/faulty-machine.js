'use strict'
// This process runs on a FaultyMachine (tests/harness/faulty_machine.py), whose faults it sets itself.

const fs = require('fs')
const { setImmediate: nextTurn } = require('timers/promises')
const test = require('tape')
const { FirnLevel } = require('../..')
const { newDatabase } = require('../helpers')

function setFaults ({ clockError = 0, stallsLog = false }) {
  const numbers = new BigInt64Array([0n, BigInt(clockError), stallsLog ? 1n << 40n : 0n])
  fs.writeFileSync(process.env.MACHINE_FAULTS, Buffer.concat([Buffer.from(numbers.buffer), Buffer.from('.wal\0')]), { flag: 'r+' })
}

const WRITES = [
  db => db.put('n', '2'),
  db => db.increment('n'),
  db => db.batch().put('n', '2').del('m').write(),
  db => db.clear({ limit: 1 }),
  db => db.transact(async transaction => transaction.put('n', await transaction.get('n') + '0')),
  db => db.keyspace('new'),
  db => db.dropKeyspace('old')
]

// A call that waited for the disk would hang.
test('while a write waits for the disk, the event loop runs, and reads do not see the write', async function (t) {
  for (const write of WRITES) {
    const db = newDatabase(t, { changeRetention: 3_600_000 })
    await Promise.all([db.put('n', '1'), db.keyspace('old')])
    setFaults({ stallsLog: true })
    let isAcknowledged = false
    const written = write(db).then(() => { isAcknowledged = true })
    const seen = new Set()
    for (let turn = 0; turn < 50; turn++) {
      const snapshot = db.snapshot()
      await db.changesSince(await snapshot.sequence()).next()
      seen.add(db.getSync('n')).add(await db.get('n', { snapshot })).add((await db.values().all()).join())
      seen.add(await db.transact(transaction => transaction.get('n')))
      db.getProperty('leveldb.stats')
      await Promise.all([snapshot.close(), nextTurn()])
    }
    t.same([isAcknowledged, ...seen], [false, '1'], String(write))
    setFaults({})
    await written
  }
})

test("lifetimes count on the cluster's clock", async function (t) {
  const db = new FirnLevel(process.env.FIRN_URL)
  t.teardown(() => db.close())
  const options = { expireAfter: 3_600_000 }
  await db.open()
  setFaults({ clockError: -86_400 })
  await db.put('a', '', options)
  await db.batch().put('b', '', options).put('c', '', options).write()
  await Promise.all([db.put('d', '', options), db.transact(transaction => transaction.put('e', '', options))])
  setFaults({})
  t.is((await db.keys().all()).join(''), 'abcde')
})
