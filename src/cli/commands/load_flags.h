// SPDX-License-Identifier: Apache-2.0
//
// The arguments of `firn load`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/common/command_line.h"
#include "cli/common/strict_flag.h"
#include "cli/store/client_command.h"
#include "cli/transfer/input_options.h"

namespace firn::cli {

struct LoadFlags {
  void Declare(const Command& command);
  // Leaves the format unset, because it may differ for each file.
  Result<transfer::InputOptions> ReadInputOptions(const Command& command,
                                                  const ClientContext& context) const;

  std::vector<std::string> paths;
  transfer::InputOptions input;
  std::optional<StrictFlag> strict;  // Set by Declare.
  std::string key_fields;
  std::string key_prefix;
  std::string first_number = "1";  // As an integer flag, leading zeros would make it octal.
  std::string duplicates = "fail";
  std::string lifetime;
  std::string bad_rows_path;
  std::string format;
  std::uint32_t skipped_lines = 0;
  std::uint32_t header_rows = 0;
  std::string separator;
  std::string columns;
  std::string null_text;
  std::string comment;
  std::string apostrophes;
  std::string memory = "256MiB";
  std::string temp_directory;
  std::string resume_from;
  bool appends = false;
  bool is_dry_run = false;
  bool drops_expiry = false;
  bool may_replace = false;
  bool has_quotes = false;
  bool ignores_quotes = false;
  bool unescapes = false;
  bool unescapes_quotes = false;
  bool keeps_backslashes = false;
  bool shows_progress = false;
};

}  // namespace firn::cli
