// SPDX-License-Identifier: Apache-2.0
#include "cli/import/rocksdb_options_file.h"

#include <algorithm>
#include <charconv>
#include <tuple>
#include <vector>

#include "base/check.h"
#include "env/posix_file_system.h"

namespace firn::cli {
namespace {

constexpr std::string_view kTtlFilter = "TtlCompactionFilter";

// The text between the first `opening` and the next `closing`, or "".
std::string_view TextBetween(std::string_view text, const std::string& opening,
                             std::string_view closing) {
  const std::size_t found = text.find(opening);
  text.remove_prefix(found == std::string_view::npos ? text.size() : found + opening.size());
  return text.substr(0, text.find(closing));
}

std::string_view OptionIn(std::string_view section, std::string_view name) {
  const std::string_view value = TextBetween(section, "\n  " + std::string(name) + "=", "\n");
  return value == "nullptr" ? "" : value;
}

}  // namespace

Result<RocksDBOptionsFile> RocksDBOptionsFile::Read(const std::string& directory) {
  FIRN_TRY_ASSIGN(std::vector<std::string> names, PosixFileSystem()->List(directory));
  std::erase_if(names, [](const std::string& name) {
    return !name.starts_with("OPTIONS-") || name.contains('.');
  });
  std::ranges::sort(names, {}, [](const std::string& n) { return std::tuple(n.size(), n); });
  RocksDBOptionsFile file;
  for (const std::string& name : names) {
    FIRN_TRY_ASSIGN(file.text_, ReadWholeFile(*PosixFileSystem(), JoinPath(directory, name)));
    file.has_ttl_ = file.text_.contains(kTtlFilter);
    file.ever_had_ttl_ |= file.has_ttl_;
  }
  return file;
}

std::string_view RocksDBOptionsFile::OfDatabase(std::string_view name) const {
  return OptionIn(text_, name);
}

std::string_view RocksDBOptionsFile::OfFamily(std::string_view family,
                                              std::string_view name) const {
  std::string heading = "\n[CFOptions \"";
  for (const char c : family) {
    heading.append(std::string_view("\\#:\r\n").find(c) != std::string_view::npos ? 1 : 0, '\\');
    heading += c == '\n' ? 'n' : c == '\r' ? 'r' : c;
  }
  return OptionIn(TextBetween(text_, heading + "\"]", "\n["), name);
}

std::optional<std::chrono::seconds> RocksDBOptionsFile::TtlOf(std::string_view family) const {
  for (const char* option : {"compaction_filter", "compaction_filter_factory"}) {
    const std::string_view filter = OfFamily(family, option);
    const std::string_view number = TextBetween(filter, ";ttl=", ";");
    std::int32_t seconds = 0;
    if (filter.contains(kTtlFilter) &&
        std::from_chars(number.begin(), number.end(), seconds).ec == std::errc()) {
      return std::chrono::seconds(std::max(seconds, 0));
    }
  }
  return std::nullopt;
}

}  // namespace firn::cli
