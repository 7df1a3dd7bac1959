// SPDX-License-Identifier: Apache-2.0
//
// The commands of `firn open` and `firn shell`. A line has one command, and shell_words.h splits
// it.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/store/client_command.h"
#include "cli/store/store.h"

namespace firn::cli {

struct ShellSession {
  std::string Prompt() const;
  // Runs a line and prints its output, or its error. Returns false after an error.
  bool Execute(std::string_view line, bool may_be_truncated = false);

  ClientContext context;  // For the output. It needs no client.
  Store& store;
  std::string keyspace{};  // Empty for the database itself.
  bool is_read_only = false;
  std::function<void(const KeySpan&)> on_miss = [](const KeySpan&) {};
  bool is_script = false;  // Whether the lines come from a pipe or a file.
  bool has_ended = false;
};

std::vector<std::string_view> ShellCommandNames();

}  // namespace firn::cli
