// SPDX-License-Identifier: Apache-2.0
//
// Reads single key presses from the terminal on standard input, without echo. It reads nothing if
// that is no terminal, or if the process runs in the background. Only one instance may exist.
#pragma once

#include <chrono>

namespace firn::cli {

class KeyPresses {
 public:
  KeyPresses();
  // Restores the terminal. So does a signal that ends the process.
  ~KeyPresses();
  KeyPresses(const KeyPresses&) = delete;
  KeyPresses& operator=(const KeyPresses&) = delete;

  // Waits for a key press. Returns 0 after a timeout or a signal.
  char Next(std::chrono::milliseconds limit);

 private:
  bool has_terminal_ = false;
};

}  // namespace firn::cli
