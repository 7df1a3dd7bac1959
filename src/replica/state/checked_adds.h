// SPDX-License-Identifier: Apache-2.0
//
// Decides the adds of a commit before any of its mutations is written. An add meets what the
// earlier mutations of its commit have left, so each key that is added to is followed through all
// of them. The stored value of a key is read at most once, and only if an add depends on it.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "db/engine.h"
#include "replica/types/database_commands.h"

namespace firn {

struct CheckedAdd {
  std::int64_t sum = 0;
  UnixTime expires{0};  // Of the sum. 0 means never.
  // The old value had a + or white space, so an operand or a follower would take it for 0.
  bool was_padded = false;
};

struct AddVerdict {
  Outcome::Code code = Outcome::Code::kApplied;  // Or kNotAnInteger, or kSumOverflows.
  std::vector<CheckedAdd> adds{};                // In order, up to the one that fails.
  std::string_view key{};  // Of the add that fails, or else of the last one that was padded.
};

struct AddSetting {
  UnixTime now{0};
  std::function<Result<TracedRead>(std::string_view stored_key)> read;
  // Replaces a keyspace's lifetime by the mutation's own. Without it, the expiries are wrong.
  std::function<void(Mutation&)> resolve_expiry{};
};

// Fails only if a read does.
Result<AddVerdict> CheckAdds(const EncodedMutations& mutations, const AddSetting& setting);

}  // namespace firn
