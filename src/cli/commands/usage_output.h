// SPDX-License-Identifier: Apache-2.0
//
// The flags and the table layout that `firn du` and `firn top` share.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <string>
#include <vector>

#include "cli/common/command_line.h"
#include "cli/common/text_table.h"
#include "client/calls/failure.h"
#include "server/usage/prefix_tree.h"

namespace firn::cli {

struct PrefixFlags {
  PrefixFlags(const Command& command, std::size_t default_limit)
      : prefix(command.Option("PREFIX", "Show only keys with this prefix")),
        only_firn(command.Flag("--firn", "Show only the keys of firn.v1")),
        depth(command.Option<int>(
            "--depth", "Levels of prefixes to list [1, and more below one that has most of all]", 0,
            InRange(1, server::kPrefixDepthMax))),
        separators(command.Option(
            "--separator",
            "Characters that end a level [" + std::string(server::kDefaultSeparators) + "]")),
        limit(command.Option<std::size_t>("--limit", "Maximum rows of each kind", default_limit,
                                          InRange(std::size_t{1}, server::kPrefixCountMax))) {}

  const std::string& prefix;
  const bool& only_firn;
  const int& depth;
  const std::string& separators;
  const std::size_t& limit;
};

inline std::string FixedPoint(double number, int decimals) {
  char text[64];
  std::snprintf(text, sizeof text, "%.*f", decimals, number);
  return text;
}

inline std::string Indented(int depth, const std::string& text) {
  return std::string(2 * static_cast<std::size_t>(std::clamp(depth, 0, server::kPrefixDepthMax)),
                     ' ') +
         text;
}

// Right-aligns all columns but the last, which names the row.
inline std::string FigureTable(std::vector<TextRow> rows) {
  for (std::size_t column = 0; column + 1 < rows.front().size(); ++column) {
    std::size_t width = 0;
    for (const TextRow& row : rows) {
      width = std::max(width, row[column].size());
    }
    for (TextRow& row : rows) {
      row[column].insert(0, width - row[column].size(), ' ');
    }
  }
  return TextTable(rows);
}

// The commands check their flags, so a node finds a request invalid only if it lacks the method.
inline client::Failure ExplainOlderRelease(client::Failure failure) {
  if (failure.kind == client::FailureKind::kInvalid) {
    return {client::FailureKind::kRefused,
            failure.context + "; the node's release is too old for this command: upgrade it"};
  }
  return failure;
}

}  // namespace firn::cli
