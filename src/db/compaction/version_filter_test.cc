// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/version_filter.h"

#include <gtest/gtest.h>

#include <sstream>

#include "golden/golden.h"

namespace firn::version_filter_test {
namespace {

// filter readers=10,20 [below=k,…] [past=PREFIX since=SEQUENCE] [forgotten=FROM..TO]
// Input: key#sequence or key#sequence,DEL, one per line, in entry order.
// Output: the entries kept.
std::string Filter(const golden::Command& command) {
  std::vector<SequenceNumber> readers;
  std::istringstream list(command.Get("readers"));
  for (std::string number; std::getline(list, number, ',');) {
    readers.push_back({std::stoull(number)});
  }
  const std::string below = "," + command.Get("below") + ",";
  Retention retention{.prefix = command.Get("past"),
                      .since = {std::stoull("0" + command.Get("since"))},
                      .forgotten_from = {},
                      .forgotten_to = {}};
  if (const std::string forgotten = command.Get("forgotten"); !forgotten.empty()) {
    retention.forgotten_from = forgotten.substr(0, forgotten.find(".."));
    retention.forgotten_to = forgotten.substr(forgotten.find("..") + 2);
  }
  VersionFilter filter({.sequences = readers, .retention = retention});
  std::string kept;
  for (const std::string& line : command.input) {
    const auto hash = line.find('#');
    const std::string key = line.substr(0, hash);
    const bool is_delete = line.ends_with(",DEL");
    const Entry entry{.key = key,
                      .sequence = {std::stoull(line.substr(hash + 1))},
                      .kind = is_delete ? Kind::kDelete : Kind::kPut,
                      .value = {}};
    if (filter.Keep(entry, [&](std::string_view k) {
          return below.find("," + std::string(k) + ",") == std::string::npos;
        })) {
      kept += line + "\n";
    }
  }
  return kept.empty() ? "nothing" : kept;
}

TEST(VersionFilter, KeepsVersionsThatReadersNeed) {
  golden::RunFile("src/db/compaction/testdata/version_filter.golden", Filter);
}

}  // namespace
}  // namespace firn::version_filter_test
