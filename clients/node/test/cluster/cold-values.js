'use strict'
// The server cannot reach its archive, which alone has the value of FIRN_COLD_KEY.

const { setImmediate: nextTurn } = require('timers/promises')
const test = require('tape')
const { FirnLevel } = require('../..')

const { FIRN_URL, FIRN_COLD_KEY } = process.env

// Starts again if the timeout has cut an attempt short, which leaves its outcome unknown.
async function codesOf (startWrites) {
  const codes = (await Promise.allSettled(await startWrites())).map(({ reason }) => reason?.code)
  return codes.includes('FIRN_UNKNOWN_OUTCOME') ? codesOf(startWrites) : codes
}

test('an add to a cold value fails no put or delete', async function (t) {
  const db = new FirnLevel(FIRN_URL)
  t.teardown(() => db.close())
  await db.put('gone', '1')

  const joined = () => [db.put('a', '1'), db.add(FIRN_COLD_KEY, 1), db.put('a', '2'), db.del('gone')]
  t.same(await codesOf(joined), [undefined, 'FIRN_UNAVAILABLE', undefined, undefined])
  t.same(await db.getMany(['a', 'gone']), ['2', undefined])

  async function queued () {
    const increment = db.increment(FIRN_COLD_KEY)
    await nextTurn()
    await nextTurn()
    return [increment, db.put('a', '3')]
  }
  t.same(await codesOf(queued), ['FIRN_UNAVAILABLE', undefined])
})
