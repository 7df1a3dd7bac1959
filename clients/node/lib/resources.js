'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Memory and threads that several databases share.

const { kNative, invalidArgument } = require('./internal')
const native = require('./native')
const { checkStaticCall } = require('./option-checker')
const { PLACES } = require('./option-names')

class Resources {
  constructor (options) {
    const { memoryBudgetBytes, backgroundThreads } = options ?? {}
    if (memoryBudgetBytes == null) throw invalidArgument("Resources needs the option 'memoryBudgetBytes'")
    checkStaticCall(options, PLACES.resources)
    this[kNative] = native.newResources({ memoryBudgetBytes, backgroundThreads })
  }
}

module.exports = { Resources }
