// SPDX-License-Identifier: Apache-2.0
#include "report.h"

#include <sys/utsname.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <fstream>
#include <span>

#include "base/check.h"
#include "cluster/process_figures.h"

namespace firn::bench {

// --- Report.

namespace {

double MedianOf(std::vector<double>& values) {
  std::ranges::sort(values);
  const std::size_t half = values.size() / 2;
  return values.size() % 2 == 1 ? values[half] : (values[half - 1] + values[half]) / 2;
}

std::string Joined(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) {
    text += (text.empty() ? "" : ", ") + word;
  }
  return text;
}

std::string Kernel() {
  utsname name{};
  ::uname(&name);
  return std::string(name.sysname) + " " + name.release;
}

}  // namespace

std::string RowKey::Section() const { return family + ", " + Form(); }

std::string RowKey::Form() const {
  return set + ", " + std::to_string(threads) + (threads == 1 ? " thread" : " threads");
}

bool RowKey::Holds(const Measured& one) const {
  return one.row.name == name && one.set == set && one.threads == threads && one.family == family;
}

std::string Report::Title(const RowKey& row) const {
  const std::size_t runs = RunsOf(row);
  return row.Section() + (runs == 1 ? ", one run" : ", " + std::to_string(runs) + " runs");
}

void Report::Add(Measured measured) {
  const RowKey key{.set = measured.set,
                   .threads = measured.threads,
                   .family = measured.family,
                   .name = measured.row.name,
                   .main_figure = measured.row.main_figure};
  if (std::ranges::find(rows_, key) == rows_.end()) {
    // Insert at the end of its section: rows that only some engines have can arrive late.
    const auto last = std::find_if(rows_.rbegin(), rows_.rend(),
                                   [&](const RowKey& row) { return row.SameSection(key); });
    rows_.insert(last == rows_.rend() ? rows_.end() : last.base(), key);
  }
  all_.push_back(std::move(measured));
}

void Report::NoteFailure(const std::string& what) {
  std::fprintf(stderr, "\nfirn bench: %s\n", what.c_str());
  if (std::ranges::find(failures_, what) == failures_.end()) {
    failures_.push_back(what);
  }
}

std::optional<Spread> Report::Of(const RowKey& row, std::string_view engine,
                                 std::string_view figure) const {
  std::vector<double> values;
  for (const Measured& one : all_) {
    if (one.engine == engine && row.Holds(one)) {
      if (const auto found = one.row.figures.find(std::string(figure));
          found != one.row.figures.end()) {
        values.push_back(found->second);
      }
    }
  }
  if (values.empty()) {
    return std::nullopt;
  }
  const auto [least, most] = std::ranges::minmax(values);
  return Spread{.median = MedianOf(values), .least = least, .most = most};
}

std::size_t Report::RunsOf(const RowKey& row) const {
  std::size_t most = 0;
  for (const std::string& engine : engines()) {
    const auto runs = std::ranges::count_if(
        all_, [&](const Measured& one) { return one.engine == engine && row.Holds(one); });
    most = std::max(most, static_cast<std::size_t>(runs));
  }
  return most;
}

std::optional<std::string> Report::BetterPeer(const RowKey& row) const {
  std::optional<std::string> better;
  double least = 0;
  for (const EngineKind& kind : EngineKinds()) {
    if (kind.name == "firn" || !kind.sets_the_bar) {
      continue;
    }
    const auto spread = Of(row, kind.name, row.main_figure);
    if (spread && (!better || spread->median < least)) {
      better = kind.name;
      least = spread->median;
    }
  }
  return better;
}

std::optional<double> Report::Ratio(const RowKey& row) const {
  const auto own = Of(row, "firn", row.main_figure);
  const auto peer = BetterPeer(row);
  if (!own || !peer || own->median <= 0) {
    return std::nullopt;
  }
  return Of(row, *peer, row.main_figure)->median / own->median;
}

Facts FactsOf(const Report& report) {
  const BenchOptions& options = report.options();
  Facts facts = {{"machine", MachineName()},
                 {"kernel", Kernel()},
                 {"file system", FileSystemOf(options.data)},
                 {"repeats", std::to_string(options.repeats) + ", engines in turn"},
                 {"seed", std::to_string(options.seed)},
                 {"reads in a row", std::to_string(options.reads)},
                 {"sustained row", Rounded(options.sustained_minutes) + " minutes"},
                 {"values", "half of their bytes repeat the other half"},
                 {"durability", "process (kill -9), and disk where a row syncs"}};
  if (!options.add.empty()) {
    facts.emplace_back("runs of before", Joined(options.add));
  }
  if (options.memory_limit_bytes > 0) {
    facts.emplace_back("memory limit", std::to_string(options.memory_limit_bytes >> 20) +
                                           " MiB, page cache included");
  }
  for (const EngineKind& kind : EngineKinds()) {
    if (std::ranges::find(options.engines, kind.name) != options.engines.end()) {
      facts.emplace_back(kind.name + " " + kind.version, Joined(kind.settings(options.engine)));
    }
  }
  if (const auto missing = MissingEngines(); !missing.empty()) {
    facts.emplace_back("not built in", Joined(missing));
  }
  for (const std::string& failure : report.failures()) {
    facts.emplace_back("failed", failure);
  }
  return facts;
}

std::string UnitOf(std::string_view figure) {
  if (figure == "us_per_op") {
    return "us/op";
  }
  if (figure == "max_us") {
    return "longest us";
  }
  if (figure == "open_ms") {
    return "ms";
  }
  if (figure == "over_raw_loop") {
    return "x";
  }
  return figure == "space_amplification" ? "space x" : std::string(figure);
}

std::string Rounded(double value) {
  const double size = std::abs(value);
  const int decimals = size >= 100 || size == 0 ? 0
                       : size >= 10             ? 1
                       : size >= 1              ? 2
                       : size >= 0.1            ? 3
                                                : 4;
  char text[64];
  std::snprintf(text, sizeof text, "%.*f", decimals, value);
  return text;
}

// --- Text and Markdown reports.

namespace {

using Cells = std::vector<std::string>;

// A secondary metric, shown as "Firn/best competitor".
struct SideFigure {
  const char* heading;
  const char* figure;
};
constexpr SideFigure kSideFigures[] = {
    {"p99 us", "p99_us"},
    {"p99.9 us", "p999_us"},
    {"max us", "max_us"},
    {"cpu us/op", "cpu_us_per_op"},
    {"write x", "write_amplification"},
    {"space x", "space_amplification"},
    {"RSS MiB", "rss_peak_mib"},
    {"disk reads/op", "device_reads_per_op"},
};

// The last metric is meaningful only if the data does not fit in memory.
std::span<const SideFigure> SideFigures(const Report& report) {
  const std::span all(kSideFigures);
  return report.options().is_larger_than_memory ? all : all.first(all.size() - 1);
}

std::string Pair(const Report& report, const RowKey& row, const char* figure) {
  const auto peer = report.BetterPeer(row);
  const auto own = report.Of(row, "firn", figure);
  const auto other = peer ? report.Of(row, *peer, figure) : std::nullopt;
  if (!own && !other) {
    return "";
  }
  return (own ? Rounded(own->median) : "-") + "/" + (other ? Rounded(other->median) : "-");
}

std::string WithSpread(const std::optional<Spread>& spread, bool has_repeats) {
  if (!spread) {
    return "-";
  }
  std::string text = Rounded(spread->median);
  if (has_repeats) {
    text += " (" + Rounded(spread->least) + "-" + Rounded(spread->most) + ")";
  }
  return text;
}

Cells Heading(const Report& report) {
  Cells cells = {"row", "unit"};
  cells.insert(cells.end(), report.engines().begin(), report.engines().end());
  cells.insert(cells.end(), {"better peer", "ratio"});
  for (const SideFigure& side : SideFigures(report)) {
    cells.emplace_back(side.heading);
  }
  return cells;
}

Cells Line(const Report& report, const RowKey& row) {
  Cells cells = {row.name, UnitOf(row.main_figure)};
  for (const std::string& engine : report.engines()) {
    cells.push_back(WithSpread(report.Of(row, engine, row.main_figure), report.RunsOf(row) > 1));
  }
  const auto ratio = report.Ratio(row);
  cells.push_back(report.BetterPeer(row).value_or("-"));
  cells.push_back(ratio ? Rounded(*ratio) : "-");
  for (const SideFigure& side : SideFigures(report)) {
    cells.push_back(row.main_figure == side.figure ? "" : Pair(report, row, side.figure));
  }
  return cells;
}

// A block of lines for each family, set and number of threads.
struct Section {
  std::string title;
  std::vector<Cells> lines;
};

std::vector<Section> SectionsOf(const Report& report, const Cells& heading,
                                Cells (*line)(const Report& report, const RowKey& row)) {
  std::vector<Section> sections;
  const RowKey* last = nullptr;
  for (const RowKey& row : report.rows()) {
    if (last == nullptr || !last->SameSection(row)) {
      sections.push_back({.title = report.Title(row), .lines = {heading}});
    }
    sections.back().lines.push_back(line(report, row));
    last = &row;
  }
  return sections;
}

// Shows ratios side by side for each family that ran with several data sets or thread counts.
std::vector<Section> OverviewsOf(const Report& report) {
  std::vector<Section> overviews;
  for (const Family& family : Families()) {
    std::vector<RowKey> sections;  // The first row of each.
    std::vector<RowKey> rows;      // The first of each name.
    for (const RowKey& row : report.rows()) {
      if (row.family != family.name) {
        continue;
      }
      if (std::ranges::none_of(sections, [&](const RowKey& one) { return one.SameSection(row); })) {
        sections.push_back(row);
      }
      if (std::ranges::find(rows, row.name, &RowKey::name) == rows.end()) {
        rows.push_back(row);
      }
    }
    if (sections.size() < 2) {
      continue;
    }
    Section overview{.title = std::string(family.name) + ", ratios", .lines = {{"row"}}};
    for (const RowKey& section : sections) {
      overview.lines.front().push_back(section.Form());
    }
    for (RowKey& row : rows) {
      Cells cells = {row.name};
      for (const RowKey& section : sections) {
        row.set = section.set;
        row.threads = section.threads;
        const auto ratio = report.Ratio(row);
        cells.push_back(ratio ? Rounded(*ratio) : "-");
      }
      overview.lines.push_back(std::move(cells));
    }
    overviews.push_back(std::move(overview));
  }
  return overviews;
}

Cells BriefLine(const Report& report, const RowKey& row) {
  const auto own = report.Of(row, "firn", row.main_figure);
  const auto peer = report.BetterPeer(row);
  const auto ratio = report.Ratio(row);
  return {row.name,
          UnitOf(row.main_figure),
          own ? Rounded(own->median) : "-",
          peer ? Rounded(report.Of(row, *peer, row.main_figure)->median) : "-",
          peer.value_or("-"),
          ratio ? Rounded(*ratio) : "-"};
}

// Left-aligns the first column and right-aligns the others.
std::string Aligned(const std::vector<Cells>& lines) {
  std::vector<std::size_t> widths;
  for (const Cells& cells : lines) {
    widths.resize(std::max(widths.size(), cells.size()));
    for (std::size_t i = 0; i < cells.size(); ++i) {
      widths[i] = std::max(widths[i], cells[i].size());
    }
  }
  std::string text;
  for (const Cells& cells : lines) {
    for (std::size_t i = 0; i < cells.size(); ++i) {
      const std::string blanks(widths[i] - cells[i].size(), ' ');
      text += i == 0 ? cells[i] + blanks : "  " + blanks + cells[i];
    }
    text.erase(text.find_last_not_of(' ') + 1);
    text += '\n';
  }
  return text;
}

std::string FactLines(const Report& report, const std::string& prefix) {
  std::string text;
  for (const auto& [name, value] : FactsOf(report)) {
    text.append(prefix).append(name).append(": ").append(value).append("\n");
  }
  return text;
}

std::string MarkdownLine(const Cells& cells) {
  std::string text = "|";
  for (const std::string& cell : cells) {
    text += " " + cell + " |";
  }
  return text + "\n";
}

std::string MarkdownTable(const Section& section) {
  std::string text = "\n**" + section.title + "**\n\n" + MarkdownLine(section.lines.front());
  text += "|---|";
  for (std::size_t i = 1; i < section.lines.front().size(); ++i) {
    text += "--:|";
  }
  text += "\n";
  for (auto line = section.lines.begin() + 1; line != section.lines.end(); ++line) {
    text += MarkdownLine(*line);
  }
  return text;
}

}  // namespace

std::string TextReport(const Report& report) {
  std::string text = FactLines(report, "");
  for (const Section& section : SectionsOf(report, Heading(report), Line)) {
    text += "\n" + section.title + "\n" + Aligned(section.lines);
  }
  for (const Section& overview : OverviewsOf(report)) {
    text += "\n" + overview.title + "\n" + Aligned(overview.lines);
  }
  return text +
         "\nratio: the better peer over firn, above 1 firn is better; figures behind it are " +
         "firn's/the better peer's\n";
}

std::string BriefReport(const Report& report) {
  std::string text = FactLines(report, "");
  const Cells heading = {"row", "unit", "firn", "better peer", "", "ratio"};
  for (const Section& section : SectionsOf(report, heading, BriefLine)) {
    text += "\n" + section.title + "\n" + Aligned(section.lines);
  }
  return text;
}

std::string MarkdownReport(const Report& report) {
  std::string text = FactLines(report, "- ");
  for (const Section& overview : OverviewsOf(report)) {
    text += MarkdownTable(overview);
  }
  for (const Section& section : SectionsOf(report, Heading(report), Line)) {
    text += MarkdownTable(section);
  }
  return text;
}

// --- Writing and reading JSON reports.

namespace {

// Options that must match for results to be comparable.
const std::vector<std::string> kDecisiveOptions = {"reads",
                                                   "syncs",
                                                   "sustained_minutes",
                                                   "cache_bytes",
                                                   "memtable_bytes",
                                                   "bloom_bits_per_key",
                                                   "compress",
                                                   "memory_limit_bytes"};

nlohmann::json OptionsJson(const BenchOptions& options) {
  std::vector<std::string> sets;
  sets.reserve(options.sets.size());
  for (const SetForm& set : options.sets) {
    sets.push_back(set.Name());
  }
  return {{"engines", options.engines},
          {"families", options.families},
          {"sets", sets},
          {"threads", options.threads},
          {"repeats", options.repeats},
          {"reads", options.reads},
          {"syncs", options.syncs},
          {"sustained_minutes", options.sustained_minutes},
          {"seed", options.seed},
          {"cache_bytes", options.engine.cache_bytes},
          {"memtable_bytes", options.engine.memtable_bytes},
          {"bloom_bits_per_key", options.engine.bloom_bits_per_key},
          {"compress", options.engine.compress},
          {"memory_limit_bytes", options.memory_limit_bytes}};
}

nlohmann::json VersionsJson() {
  nlohmann::json versions = nlohmann::json::object();
  for (const EngineKind& kind : EngineKinds()) {
    versions[kind.name] = kind.version;
  }
  return versions;
}

// Checks that `made` matches `wanted` in the fields `names`, or in all fields if `names` is empty.
Result<void> CheckSame(const std::string& path, const nlohmann::json& made,
                       const nlohmann::json& wanted, const std::vector<std::string>& names = {}) {
  for (const auto& [name, value] : wanted.items()) {
    const bool counts = names.empty() || std::ranges::find(names, name) != names.end();
    if (counts && made.at(name) != value) {
      std::string text = path;
      text.append(" was made with ").append(name).append(" ").append(made.at(name).dump());
      text.append(", this with ").append(value.dump()).append(": they cannot be added");
      return Error{ErrorCode::kInvalidArgument, std::move(text)};
    }
  }
  return {};
}

Measured MeasuredOf(const nlohmann::json& run) {
  Measured one{.set = run.at("set"),
               .threads = run.at("threads"),
               .family = run.at("family"),
               .engine = run.at("engine"),
               .repeat = run.at("repeat"),
               .row = {.name = run.at("row"),
                       .main_figure = run.at("main_figure"),
                       .figures = run.at("figures").get<Figures>()}};
  for (const auto& second : run.value("seconds", nlohmann::json::array())) {
    one.row.timeline.push_back({.operations = second.at("operations"),
                                .p99_us = second.at("p99_us"),
                                .max_us = second.at("max_us")});
  }
  return one;
}

nlohmann::json Place(const std::string& set, unsigned threads, const std::string& family,
                     const std::string& row) {
  return {{"set", set}, {"threads", threads}, {"family", family}, {"row", row}};
}

nlohmann::json RunJson(const Measured& one) {
  nlohmann::json run = Place(one.set, one.threads, one.family, one.row.name);
  run["engine"] = one.engine;
  run["repeat"] = one.repeat;
  run["main_figure"] = one.row.main_figure;
  run["figures"] = one.row.figures;
  for (const Second& second : one.row.timeline) {
    run["seconds"].push_back(
        {{"operations", second.operations}, {"p99_us", second.p99_us}, {"max_us", second.max_us}});
  }
  return run;
}

nlohmann::json RowJson(const Report& report, const RowKey& key) {
  nlohmann::json row = Place(key.set, key.threads, key.family, key.name);
  row["main_figure"] = key.main_figure;
  for (const std::string& engine : report.engines()) {
    if (const auto spread = report.Of(key, engine, key.main_figure)) {
      row["engines"][engine] = {
          {"median", spread->median}, {"min", spread->least}, {"max", spread->most}};
    }
  }
  if (const auto peer = report.BetterPeer(key)) {
    row["better_peer"] = *peer;
  }
  if (const auto ratio = report.Ratio(key)) {
    row["ratio"] = *ratio;
  }
  return row;
}

}  // namespace

std::string JsonReport(const Report& report) {
  nlohmann::json facts = nlohmann::json::object();
  for (const auto& [name, value] : FactsOf(report)) {
    facts[name] = value;
  }
  nlohmann::json rows = nlohmann::json::array();
  for (const RowKey& key : report.rows()) {
    rows.push_back(RowJson(report, key));
  }
  nlohmann::json runs = nlohmann::json::array();
  for (const Measured& one : report.all()) {
    runs.push_back(RunJson(one));
  }
  const nlohmann::json all = {{"facts", std::move(facts)},
                              {"versions", VersionsJson()},
                              {"options", OptionsJson(report.options())},
                              {"failures", report.failures()},
                              {"rows", std::move(rows)},
                              {"runs", std::move(runs)}};
  return all.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

Result<std::vector<Measured>> ReadRuns(const std::string& path, const BenchOptions& options) {
  std::ifstream file(path);
  if (!file) {
    return Error{ErrorCode::kIo, "cannot read " + path};
  }
  std::vector<Measured> runs;
  try {
    const nlohmann::json all = nlohmann::json::parse(file);
    FIRN_TRY(CheckSame(path, all.at("options"), OptionsJson(options), kDecisiveOptions));
    FIRN_TRY(CheckSame(path, all.at("versions"), VersionsJson()));
    FIRN_TRY(CheckSame(path, all.at("facts"), {{"machine", MachineName()}}));
    for (const nlohmann::json& run : all.at("runs")) {
      Measured one = MeasuredOf(run);
      if (std::ranges::find(options.engines, one.engine) != options.engines.end()) {
        runs.push_back(std::move(one));
      }
    }
  } catch (const nlohmann::json::exception& error) {
    return Error{ErrorCode::kCorruption, path + " is no report of firn bench: " + error.what()};
  }
  return runs;
}

}  // namespace firn::bench
