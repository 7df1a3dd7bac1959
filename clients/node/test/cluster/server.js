'use strict'
// Pauses and resumes the server whose process is FIRN_PID.

const fs = require('fs')

const pid = Number(process.env.FIRN_PID)

function isRunning (thread) {
  try {
    return !/\) [TZX] /.test(fs.readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8'))
  } catch (error) {
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return false
    throw error
  }
}

// Returns once every thread has stopped. The signal alone lets them answer for a while.
function pause () {
  process.kill(pid, 'SIGSTOP')
  while (fs.readdirSync(`/proc/${pid}/task`).some(isRunning));
}

const resume = () => process.kill(pid, 'SIGCONT')

module.exports = { pause, resume }
