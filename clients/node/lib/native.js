'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Loads the native module for this platform, or explains why it cannot.

const fs = require('fs')
const path = require('path')

const PLATFORM = `${process.platform}-${process.arch}`
const FILE = path.join(__dirname, '..', 'prebuilds', PLATFORM, 'firn.node')
const RELEASED_PLATFORMS = ['linux-x64', 'linux-arm64']
const GLIBC_MIN = '2.28'
const BUILD = 'run npm run build in clients/node of a source checkout, and install what npm pack writes there'

// Returns why a release's module cannot run here, or undefined if it can.
function platformProblem () {
  if (!RELEASED_PLATFORMS.includes(PLATFORM)) {
    return `Releases have a module only for ${RELEASED_PLATFORMS.join(' and ')}. Use a container of such a platform`
  }
  const header = process.report?.getReport().header // Slow, so only after a failure.
  if (header === undefined) return undefined
  const glibc = header.glibcVersionRuntime
  const needs = `Releases need glibc ${GLIBC_MIN} or later`
  if (glibc === undefined) {
    return `${needs}, and this Node.js uses another C library, such as Alpine's musl. Use an image such as node:slim`
  }
  if (glibc.localeCompare(GLIBC_MIN, 'en', { numeric: true }) < 0) {
    return `${needs}, and this system has ${glibc}. Use a newer system`
  }
}

function load () {
  try {
    return require(FILE)
  } catch (cause) {
    const failure = fs.existsSync(FILE)
      ? `firn-level cannot load its native module ${FILE}: ${cause.message}`
      : `firn-level has no native module for ${PLATFORM}: ${FILE} is missing`
    const remedy = platformProblem() ?? "Install a release's package"
    throw new Error(`${failure}\n${remedy}, or ${BUILD}.`, { cause })
  }
}

module.exports = load()
