'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Finds the holds that may overlap some keys, without visiting those on other single keys.

const INDEXED_KEYS_MAX = 64
// The names of two lists. No key has them, because a key has a separator (key-set.js).
const ALL = 'all'
const WIDE = 'wide'

// Returns undefined unless the ranges are a few single keys.
function singleKeysOf (ranges) {
  if (ranges.length <= INDEXED_KEYS_MAX && ranges.every(range => range[1] === range[0] + '\0')) {
    return new Set(ranges.map(range => range[0]))
  }
}

const listNamesOf = hold => [ALL, ...singleKeysOf(hold.ranges) ?? [WIDE]]

class HoldIndex {
  #lists = new Map()

  get size () {
    return this.#lists.get(ALL)?.length ?? 0
  }

  add (hold) {
    for (const name of listNamesOf(hold)) this.#lists.getOrInsert(name, []).push(hold)
  }

  delete (hold) {
    for (const name of listNamesOf(hold)) {
      const holds = this.#lists.get(name)
      if (holds.length === 1) this.#lists.delete(name)
      else holds.splice(holds.indexOf(hold), 1)
    }
  }

  // Returns lists that are not empty, each in the order of `add`. A hold may be in several.
  candidatesFor (ranges) {
    const keys = singleKeysOf(ranges)
    return (keys === undefined ? [ALL] : [WIDE, ...keys]).map(name => this.#lists.get(name)).filter(Boolean)
  }
}

module.exports = { HoldIndex }
