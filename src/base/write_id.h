// SPDX-License-Identifier: Apache-2.0
//
// The text that names a write whose outcome is unknown: "CLUSTER-SESSION-SEQUENCE", or only the
// last two if the client does not know its cluster. A commit of an Exchange adds "-INDEX". Its ID
// always has a cluster, if only zeros, because a session could pass for one.
//
// Error has no field for the ID, so it travels in the error's context. This is the one place that
// writes it there and finds it again.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn {

struct WriteId {
  std::uint64_t cluster = 0;  // 0 if unknown.
  std::uint64_t session = 0;
  std::uint64_t sequence = 0;
  std::optional<std::uint32_t> index{};  // Its position among the commits of an Exchange.

  friend auto operator<=>(const WriteId&, const WriteId&) = default;
};

std::string FormatWriteId(const WriteId& id);
// Returns kInvalidArgument unless FormatWriteId could have returned the text.
Result<WriteId> ParseWriteId(std::string_view text);

// Returns the context of an error, followed by the ID.
std::string WithWriteId(std::string context, const WriteId& id);
// Requires a context that ends in an ID, and gives that ID another index.
std::string WithWriteIndex(std::string_view context, std::uint32_t index);
// Returns the ID that WithWriteId has added, or "".
std::string_view FindWriteId(std::string_view context);

}  // namespace firn
