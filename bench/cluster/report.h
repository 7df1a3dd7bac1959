// SPDX-License-Identifier: Apache-2.0
//
// Reports results as progress lines, a final table of medians, and JSON. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "firn/result.h"
#include "options.h"

namespace firn::bench {

// The result for one system, repeat, workload and number of requests in flight.

struct Row {
  std::string system{};  // "firn" or "etcd".
  int repeat = 0;        // Starts at 1.
  std::string name{};    // "put 64", "failover", …
  // Keyed by metric name, which ends in the unit.
  std::map<std::string, double> figures{};
  std::map<std::string, std::uint64_t> errors{};  // By status name.
};

class Report {
 public:
  // Also prints the row to stderr.
  void Add(Row row);
  void NoteVersion(const std::string& system, const std::string& version) {
    versions_[system] = version;
  }

  // Formats the medians and the range across repeats.
  std::string Table() const;
  // Returns kIo on failure.
  Result<void> WriteJson(const std::string& path, const Options& options) const;

  bool empty() const { return rows_.empty(); }

 private:
  std::vector<double> Values(const std::string& system, const std::string& name,
                             const std::string& figure) const;
  double Median(const std::string& system, const std::string& name,
                const std::string& figure) const;
  std::vector<std::string> Line(const std::string& system, const std::string& name) const;
  std::vector<std::string> RatioLine(const std::string& name) const;
  std::string ErrorLines() const;

  std::vector<Row> rows_;
  std::vector<std::string> names_;  // In order of first appearance.
  std::vector<std::string> systems_;
  std::map<std::string, std::string> versions_;
};

}  // namespace firn::bench
