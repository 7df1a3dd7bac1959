'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Removes the password and the token from a location. A program may log the location because the
// open has failed, so this must also work for a URL that the library refuses.

const HOST = /^\s*(([\w.-]+|\[[\w:.%-]+\])(:\d{1,5})?)?\s*$/
const SOCKET_PATH = /^\s*\/[^=]*$/
// A URL with another scheme, or a cluster's URL with a damaged '://'.
const OTHER_URL = /^([^:/@=]*:\/\/|[\s'"]*firn(?:s|\+unix)?(?::\/?|\/\/))(.*)$/is
const SECRET = /:.*@|token=|password=/is

// Keeps only the hosts or the socket, and those only if they are well-formed.
function clusterUrlWithoutSecrets (url) {
  const [, scheme, rest] = /^(.*?:\/\/)(.*)$/s.exec(url)
  const place = rest.split('?')[0].slice(rest.lastIndexOf('@') + 1)
  const isWellFormed = /unix/i.test(scheme)
    ? SOCKET_PATH.test(place)
    : place.replace(/[/\s]+$/, '').split(',').every(host => HOST.test(host))
  return isWellFormed ? scheme + place : scheme
}

function withoutSecrets (location, isClusterUrl) {
  if (isClusterUrl) return clusterUrlWithoutSecrets(location)
  const [, scheme, rest] = OTHER_URL.exec(location) ?? []
  return scheme !== undefined && SECRET.test(rest) ? scheme : location
}

module.exports = { withoutSecrets }
