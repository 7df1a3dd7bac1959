'use strict'

const test = require('tape')
const { newDatabase } = require('./helpers')
const { testWatches } = require('./watches')

testWatches(async (t, options) => newDatabase(t, { strict: true, ...options }), db => db.location)

test('a stream without a wait still yields what it has read after return or the close of its database', async function (t) {
  const db = newDatabase(t, { changeRetention: 3_600_000 })
  await Promise.all([db.put('a', ''), db.put('b', '')])
  const [returned, closed] = [1, 2].map(() => db.changesSince(0, { keyEncoding: 'utf8' }))
  const [first] = await Promise.all([returned.next(), returned.return(), closed.next()])
  await db.close()
  t.same([first.value.key, (await closed.next()).value.key], ['a', 'b'])
})
