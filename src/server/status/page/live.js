// SPDX-License-Identifier: Apache-2.0
//
// The live page: polls the node, and handles the controls.
/* global AbortSignal */
import { showCluster, showVerdict } from './cluster_panels.js'
import { get, set } from './dom.js'
import { timeOfDay } from './format.js'
import { showKeys } from './key_panels.js'
import { forgetTable } from './levels_picture.js'
import { showNode } from './node_panels.js'

const FIGURES_MS = 1000
const KEYS_MS = 2000
const STALE_MS = 4000
const TIMEOUT_MS = 10000

let isPaused = false
let isReachable = true
let token = '' // Kept nowhere else, and sent only in a header.
let refusal = ''
let figures = null
let keys = null

async function load (path, headers = {}) {
  const response = await window.fetch(path, { headers, cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT_MS) })
  if (!response.ok) throw new Error(`${path}: status ${response.status}`)
  return response.json()
}

function showOutage (state, reason) {
  if (isPaused) return
  showVerdict(state, [{
    reason: reason + (get('panels').hidden ? '' : ', so the figures below are out of date'),
    next_step: 'check the process and the network, or open another member’s page. This page keeps retrying'
  }])
}

// Pictures are as wide as their panels, which must therefore be visible.
function drawPanels () {
  if (get('panels').hidden) return
  showNode(figures.status)
  if (keys) showKeys(keys, Boolean(token))
}

async function refreshFigures () {
  const slow = setTimeout(() => isReachable && showOutage('stale', 'the node is slow to respond'), STALE_MS)
  try {
    const loaded = await load('page/figures.json')
    isReachable = true
    if (isPaused) return
    figures = loaded
    set('updated', `Updated ${timeOfDay(Date.now())}`)
    showCluster(figures.cluster, figures.status)
    drawPanels()
  } catch (error) {
    console.error(error)
    isReachable = false
    showOutage('unreachable', 'the node is not reporting its status')
  } finally {
    clearTimeout(slow)
  }
}

// The verdict already reports a node that fails to respond.
async function refreshKeys () {
  const sent = token
  const loaded = await load('api/v1/keys', sent ? { authorization: `Bearer ${sent}` } : {}).catch(console.error)
  if (!loaded || sent !== token) return
  keys = loaded
  if (keys.viewer.takes_token && !keys.viewer.user) {
    // The node logs each use of an invalid token, so the page drops it and keeps the explanation.
    if (sent) refusal = keys.viewer.obstacle
    token = ''
    keys.viewer.obstacle = refusal || keys.viewer.obstacle
  }
  drawPanels()
}

async function poll (refresh, interval) {
  if (!isPaused) await refresh()
  setTimeout(poll, interval, refresh, interval)
}

function useToken (text) {
  token = text
  refusal = ''
  get('token').value = ''
  forgetTable()
  refreshKeys()
}

get('login').onsubmit = event => {
  event.preventDefault()
  useToken(get('token').value.trim())
}
get('logout').onclick = () => useToken('')

get('pause').onclick = () => {
  isPaused = !isPaused
  set('pause', isPaused ? 'Resume' : 'Pause')
  if (isPaused) showVerdict('paused', [{ reason: 'this page is not updating', next_step: 'press Resume for live figures' }])
}

function setTheme (isDark) {
  document.documentElement.className = isDark ? 'dark' : 'light'
  set('theme', isDark ? 'Light theme' : 'Dark theme')
}
const prefersDark = window.matchMedia('(prefers-color-scheme: dark)')
prefersDark.onchange = () => setTheme(prefersDark.matches)
get('theme').onclick = () => setTheme(document.documentElement.className !== 'dark')
setTheme(prefersDark.matches)

window.onresize = drawPanels
poll(refreshFigures, FIGURES_MS)
poll(refreshKeys, KEYS_MS)
