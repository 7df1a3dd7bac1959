// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/load_numbers.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "cli/common/prefix_end.h"
#include "cli/transfer/row_numberer.h"

namespace firn::cli {
namespace {

KeySpan SpanOfNumberedRows(const transfer::InputOptions& options) {
  const std::string& prefix = options.key_prefix;
  return options.has_row_keys() ? KeySpan{prefix, PrefixEnd(prefix)}
                                : KeySpan{prefix + "0", PrefixEnd(prefix + "9")};
}

// Returns 0 for a key that has the prefix, but another form.
std::uint64_t RowNumberOf(std::string_view key, const transfer::InputOptions& options) {
  constexpr std::size_t kDigits = transfer::RowNumberer::kDigits;
  if (key.size() < options.key_prefix.size() + kDigits) {
    return 0;
  }
  key.remove_prefix(options.key_prefix.size());
  const std::string_view fields = key.substr(0, key.size() - kDigits);
  const std::string digits(key.substr(fields.size()));
  const bool fits =
      options.has_row_keys() ? fields.ends_with(options.key_separator) : fields.empty();
  return fits && digits.find_first_not_of("0123456789") == digits.npos ? std::stoull(digits) : 0;
}

}  // namespace

Reply<std::uint64_t> HighestRowNumber(Store& store, const transfer::InputOptions& options) {
  const bool sorts_by_number = !options.has_row_keys();
  std::uint64_t highest = 0;
  const auto visit = [&](const StoreEntry& entry) {
    highest = std::max(highest, RowNumberOf(entry.key, options));
    return highest == 0 || !sorts_by_number;
  };
  FIRN_TRY(store.Scan(
      {.keys = SpanOfNumberedRows(options), .reverse = sorts_by_number, .keys_only = true}, visit));
  return highest;
}

// Each page of stored keys starts at a staged key, so the search skips the long runs of either
// side.
Reply<std::optional<std::string>> FirstReplacedKey(Store& store,
                                                   const transfer::InputOptions& options,
                                                   transfer::StagedLoad& staged) {
  StoreScan scan{.keys = SpanOfNumberedRows(options), .limit = 256, .keys_only = true};
  std::vector<std::string> page;
  Reply<Done> scanned = Done{};
  std::optional<std::string> replaced;
  bool is_decided = false;
  const Result<void> searched = staged.ForEach([&](const transfer::Record& record) -> Result<void> {
    if (page.empty() || page.back() < record.key) {
      page.clear();
      scan.keys.start = record.key;
      scanned = store.Scan(scan, [&page](const StoreEntry& entry) {
        page.emplace_back(entry.key);
        return true;
      });
    }
    if (std::binary_search(page.begin(), page.end(), record.key)) {
      replaced = record.key;
    }
    is_decided = replaced || !scanned || page.empty();
    return is_decided ? Error{ErrorCode::kClosed} : Result<void>();  // Only ends the iteration.
  });
  FIRN_TRY(is_decided ? scanned : AsReply(searched));
  return replaced;
}

}  // namespace firn::cli
