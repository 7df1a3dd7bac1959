// SPDX-License-Identifier: Apache-2.0
//
// Collects results and formats them as text, Markdown, JSON or HTML. Each row has every engine's
// median and range, the better of RocksDB and LevelDB, and the ratio to Firn.
#pragma once

#include <compare>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/result.h"
#include "meter.h"
#include "options.h"

namespace firn::bench {

struct Measured {
  std::string set;
  unsigned threads = 1;
  std::string family;
  std::string engine;
  int repeat = 1;
  Row row;
};

struct Spread {
  double median = 0;
  double least = 0;
  double most = 0;
};

struct RowKey {
  std::string set;
  unsigned threads = 1;
  std::string family;
  std::string name;
  std::string main_figure;

  friend bool operator==(const RowKey&, const RowKey&) = default;
  bool SameSection(const RowKey& other) const {
    return set == other.set && threads == other.threads && family == other.family;
  }
  // "classic, 5000000x16+100, 2 threads"
  std::string Section() const;
  std::string Form() const;  // The same without the family.
  // Returns true if `one` is a run of this row.
  bool Holds(const Measured& one) const;
};

class Report {
 public:
  explicit Report(const BenchOptions& options) : options_(options) {}

  void Add(Measured measured);
  void NoteFailure(const std::string& what);

  const BenchOptions& options() const { return options_; }
  const std::vector<Measured>& all() const { return all_; }
  const std::vector<std::string>& failures() const { return failures_; }
  const std::vector<RowKey>& rows() const { return rows_; }  // In the order of the first run.
  const std::vector<std::string>& engines() const { return options_.engines; }

  // Returns nullopt if the engine has no such metric in this row.
  std::optional<Spread> Of(const RowKey& row, std::string_view engine,
                           std::string_view figure) const;
  // Returns the highest number of runs of this row by any engine.
  std::size_t RunsOf(const RowKey& row) const;
  // Returns the title of the row's section, with the number of runs.
  std::string Title(const RowKey& row) const;
  // Returns the baseline engine with the lowest main metric.
  std::optional<std::string> BetterPeer(const RowKey& row) const;
  // Returns that engine's main metric divided by Firn's. Above 1, Firn is better.
  std::optional<double> Ratio(const RowKey& row) const;

 private:
  const BenchOptions options_;
  std::vector<Measured> all_;
  std::vector<RowKey> rows_;
  std::vector<std::string> failures_;
};

// Machine, kernel, versions, settings and options, by name.
using Facts = std::vector<std::pair<std::string, std::string>>;
Facts FactsOf(const Report& report);

// "us/op" for "us_per_op".
std::string UnitOf(std::string_view figure);
// With three significant digits, without an exponent.
std::string Rounded(double value);

// Output formats.
std::string TextReport(const Report& report);      // A line for each row, all engines.
std::string BriefReport(const Report& report);     // Firn, the best competitor and the ratio.
std::string MarkdownReport(const Report& report);  // For bench/results.md.
std::string JsonReport(const Report& report);      // All runs and all medians.
std::string HtmlReport(const Report& report);      // Tables and plots, in one file.

// Reads the selected engines' runs from a JSON report. Returns kIo if it is unreadable, kCorruption
// if malformed, or kInvalidArgument if its options, versions or machine differ.
Result<std::vector<Measured>> ReadRuns(const std::string& path, const BenchOptions& options);

}  // namespace firn::bench
