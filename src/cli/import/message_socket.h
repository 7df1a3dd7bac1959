// SPDX-License-Identifier: Apache-2.0
//
// Exchanges messages between a process and its child. Each is preceded by its length. All calls
// block. Not thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::cli {

class MessageSocket {
 public:
  MessageSocket() = default;
  static Result<std::pair<MessageSocket, MessageSocket>> NewPair();

  // Both fail once the other end is closed. A message is valid until the next Receive.
  [[nodiscard]] bool Send(std::string_view message);
  std::optional<std::string_view> Receive();

 private:
  explicit MessageSocket(int socket) : socket_(socket) {}

  posix::Descriptor socket_;
  std::string received_;
};

}  // namespace firn::cli
