'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Sets of keys across keyspaces. A range is a pair of strings, of which the second is excluded. Each
// has a keyspace's tag, a separator, and one character for each byte of the key.

const ALL_KEYS = ['', '~']

// The database's own keys have the empty name.
const keyspaceTag = name => Buffer.from(name).toString('hex')

const PRINTABLE_ASCII = /^[ -~]*$/

function toByteString (key) {
  if (typeof key === 'string' && PRINTABLE_ASCII.test(key)) return key
  return Buffer.from(ArrayBuffer.isView(key) ? key : String(key)).toString('latin1')
}

function rangeOfKey (tag, key) {
  const lower = `${tag}.${toByteString(key)}`
  return [lower, lower + '\0']
}

// Takes the encoded options of an iterator.
function rangeOfBounds (tag, { gt, gte, lt, lte }) {
  const before = key => key == null ? undefined : rangeOfKey(tag, key)[0]
  const after = key => key == null ? undefined : rangeOfKey(tag, key)[1]
  return [before(gte) ?? after(gt) ?? `${tag}.`, after(lte) ?? before(lt) ?? `${tag}/`]
}

// Immutable.
class KeySet {
  ranges = [] // Disjoint and sorted.

  constructor (ranges = []) {
    for (const [lower, upper] of ranges.toSorted(([a], [b]) => (a > b) - (a < b))) {
      if (lower >= upper) continue
      const last = this.ranges.at(-1)
      if (last === undefined || last[1] < lower) this.ranges.push([lower, upper])
      else if (last[1] < upper) last[1] = upper
    }
  }

  with (ranges) {
    return new KeySet(this.ranges.concat(ranges))
  }

  overlaps (ranges) {
    return ranges.some(range => this.#overlapsRange(range[0], range[1]))
  }

  #overlapsRange (lower, upper) {
    for (let begin = 0, end = this.ranges.length; begin < end;) {
      const middle = (begin + end) >>> 1
      if (this.ranges[middle][1] <= lower) begin = middle + 1
      else if (this.ranges[middle][0] >= upper) end = middle
      else return lower < upper
    }
    return false
  }
}

module.exports = { ALL_KEYS, KeySet, keyspaceTag, rangeOfKey, rangeOfBounds }
