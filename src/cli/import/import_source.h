// SPDX-License-Identifier: Apache-2.0
//
// A database of another engine, as an import sees it.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/common/notation.h"
#include "firn/result.h"

namespace firn::cli {

// The views are valid only during the call that receives the entry.
struct SourceEntry {
  std::string_view key;
  std::string_view value;
  std::optional<std::chrono::sys_seconds> expires{};
  // What a copy would lose, and the flag that accepts it. Empty if nothing is lost. Unlike the
  // other views, it is valid as long as the source.
  std::string_view loss{};
};

struct SourceFamily {
  std::optional<std::string> keyspace{};  // If unset, the keys go into the database itself.
  std::string label{};                    // For messages. Empty if the engine has no families.
};

class ImportSource {
 public:
  using Visitor = std::function<Result<void>(const SourceEntry& entry)>;

  virtual ~ImportSource() = default;
  virtual std::vector<SourceFamily> Families() const = 0;
  // Visits the live entries in the source's order, and stops at the first error. Repeatable.
  virtual Result<void> ForEach(std::size_t family, const Visitor& visit) = 0;
};

// Quotes a key or a name for a message, and shortens it.
inline std::string QuoteSourceText(std::string_view bytes) {
  constexpr std::size_t kShownBytes = 100;
  return "\"" + Write(Notation::kEscaped, bytes.substr(0, kShownBytes)) +
         (bytes.size() > kShownBytes ? "...\"" : "\"");
}

inline std::string FamilyLabel(std::string_view name) {
  return "column family " + QuoteSourceText(name);
}

}  // namespace firn::cli
