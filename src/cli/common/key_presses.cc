// SPDX-License-Identifier: Apache-2.0
#include "cli/common/key_presses.h"

#include <poll.h>
#include <signal.h>
#include <termios.h>
#include <unistd.h>

namespace firn::cli {
namespace {

termios terminal_before_keys;

void RestoreTerminal() { ::tcsetattr(STDIN_FILENO, TCSANOW, &terminal_before_keys); }

void RestoreTerminalAndEnd(int signal) {
  RestoreTerminal();
  ::signal(signal, SIG_DFL);
  ::raise(signal);
}

// Leaves the program's own handlers alone.
void ReplaceEndingHandlers(void (*from)(int), void (*to)(int)) {
  for (const int signal : {SIGINT, SIGTERM}) {
    struct sigaction action{};
    if (::sigaction(signal, nullptr, &action) == 0 && action.sa_handler == from) {
      ::signal(signal, to);
    }
  }
}

}  // namespace

KeyPresses::KeyPresses() {
  const pid_t foreground = ::tcgetpgrp(STDIN_FILENO);  // Fails unless it controls this process.
  if ((foreground > 0 && foreground != ::getpgrp()) ||
      ::tcgetattr(STDIN_FILENO, &terminal_before_keys) != 0) {
    return;
  }
  ReplaceEndingHandlers(SIG_DFL, RestoreTerminalAndEnd);
  termios changed = terminal_before_keys;
  changed.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
  has_terminal_ = ::tcsetattr(STDIN_FILENO, TCSANOW, &changed) == 0;
}

KeyPresses::~KeyPresses() {
  if (has_terminal_) {
    RestoreTerminal();
  }
  ReplaceEndingHandlers(RestoreTerminalAndEnd, SIG_DFL);
}

char KeyPresses::Next(std::chrono::milliseconds limit) {
  pollfd input{.fd = has_terminal_ ? STDIN_FILENO : -1, .events = POLLIN, .revents = 0};
  char key = 0;
  if (::poll(&input, 1, static_cast<int>(limit.count())) > 0 &&
      ::read(STDIN_FILENO, &key, 1) != 1) {
    has_terminal_ = false;  // The terminal is gone.
    return 0;
  }
  return key;
}

}  // namespace firn::cli
