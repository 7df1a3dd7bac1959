// SPDX-License-Identifier: Apache-2.0
#include "report.h"

#include <sys/utsname.h>

#include "families.h"
#include "system.h"

namespace firn::bench {
namespace {

// Headings and names of the secondary metrics. The last matters only if the data exceeds memory.
constexpr std::pair<const char*, const char*> kSecondary[] = {
    {"MB/s", "mb_per_second"},
    {"p99 us", "p99_us"},
    {"p99.9 us", "p999_us"},
    {"max us", "max_us"},
    {"cpu us/op", "cpu_us_per_op"},
    {"write x", "write_amplification"},
    {"space x", "space_amplification"},
    {"RSS MiB", "rss_peak_mib"},
    {"disk reads/op", "device_reads_per_op"},
};

bool IsHigherBetter(std::string_view figure) {
  return figure == "mb_per_second" || figure == "at_once" || figure == "slowest_over_mean";
}

std::string UnitOf(const std::string& figure) {
  const std::map<std::string, std::string> units = {{"us_per_op", "us/op"},
                                                    {"max_us", "max us"},
                                                    {"p999_us", "p99.9 us"},
                                                    {"mb_per_second", "MB/s"},
                                                    {"cpu_seconds", "cpu s"},
                                                    {"at_once", "at once"},
                                                    {"slowest_over_mean", "x mean"},
                                                    {"single_gets", "gets"},
                                                    {"open_ms", "ms"},
                                                    {"over_raw_loop", "x"},
                                                    {"written_mib", "MiB"},
                                                    {"write_amplification", "write x"},
                                                    {"space_amplification", "space x"}};
  return units.contains(figure) ? units.at(figure) : figure;
}

// Returns the first item that matches, appending `fresh` if there is none.
template <typename Item>
Item& FindOrAdd(std::vector<Item>& items, const Item& fresh, auto key) {
  const auto found = std::ranges::find(items, std::invoke(key, fresh), key);
  return found != items.end() ? *found : items.emplace_back(fresh);
}

std::string Render(const std::string& title, const std::vector<Strings>& lines, bool markdown) {
  if (!markdown) {
    return "\n" + title + "\n" + TextTable(lines);
  }
  std::string text = "\n**" + title + "**\n\n";
  for (const Strings& cells : lines) {
    text += "| " + Join(cells, " | ") + " |\n";
    if (&cells == &lines.front()) {
      text += "|---|" + Join(Strings(cells.size() - 1, "--:|"), "") + "\n";
    }
  }
  return text;
}

// The parts of the JSON report that must match for runs to be comparable.
nlohmann::json Conditions(const BenchOptions& options) {
  nlohmann::json json;
  json["options"] = {{"reads", options.reads},
                     {"syncs", options.syncs},
                     {"sustained_minutes", options.sustained_minutes},
                     {"cache_bytes", options.engine.cache_bytes},
                     {"memtable_bytes", options.engine.memtable_bytes},
                     {"bloom_bits_per_key", options.engine.bloom_bits_per_key},
                     {"compress", options.engine.compression != Compression::kNone},
                     {"scale", options.scale},
                     {"memory_limit_bytes", options.memory_limit_bytes}};
  json["facts"]["machine"] = MachineName();
  for (const EngineKind& kind : EngineKinds()) {
    json["versions"][kind.name] = kind.version;
  }
  return json;
}

}  // namespace

Strings MissingEngines() {
  Strings missing;
  for (const char* name : {"rocksdb", "leveldb", "lmdb"}) {
    if (std::ranges::count(EngineKinds(), name, &EngineKind::name) == 0) {
      missing.push_back(std::string(name) + " (install lib" + name + "-dev)");
    }
  }
  return missing;
}

std::string Report::Row::Baseline() const {
  std::string best = "-";
  for (const char* engine : {"rocksdb", "rocksdb-blob", "leveldb"}) {
    const auto median = samples.Median(engine, main_figure);
    const auto other = samples.Median(best, main_figure);
    if (median && (!other || (IsHigherBetter(main_figure) ? median > other : median < other))) {
      best = engine;
    }
  }
  return best;
}

std::optional<double> Report::Row::SpeedupOver(const std::string& engine) const {
  const auto baseline = samples.Median(engine, main_figure);
  const auto firn = samples.Median("firn", main_figure);
  return IsHigherBetter(main_figure) ? Ratio(firn, baseline) : Ratio(baseline, firn);
}

std::string Report::Section::Configuration() const {
  return set + ", " + std::to_string(threads) + (threads == 1 ? " thread" : " threads");
}

// Without a `figure`, checks for any run of the engine.
bool Report::Section::Has(const std::string& engine, const char* figure) const {
  return std::ranges::any_of(rows, [&](const Row& row) {
    return row.samples.Median(engine, figure != nullptr ? figure : row.main_figure).has_value();
  });
}

Strings Report::EngineNames() const {
  Strings names;
  for (const std::string& engine : options_.engines) {
    names.insert(names.end(), {engine, engine + kBlobSuffix});
  }
  return names;
}

void Report::AddRun(const nlohmann::json& run) {
  const auto key = [](const Section& one) { return one.family + ", " + one.Configuration(); };
  const Row row{run.at("row"), run.at("main_figure")};
  Section& section =
      FindOrAdd(sections_, {run.at("family"), run.at("set"), run.at("threads")}, key);
  FindOrAdd(section.rows, row, &Row::name).samples.Add(run.at("engine"), run.at("figures"));
  runs_.push_back(run);
}

void Report::AddFile(const std::string& path) {
  std::ifstream file(path);
  Require<UsageError>(file.good(), "cannot read " + path);
  try {
    const nlohmann::json earlier = nlohmann::json::parse(file);
    const nlohmann::json conditions = Conditions(options_).flatten();
    for (const auto& [name, ours] : conditions.items()) {
      const nlohmann::json& theirs = earlier.at(nlohmann::json::json_pointer(name));
      Require<UsageError>(theirs == ours,
                          Join({"cannot add", path + ":", name.substr(1), "is", theirs.dump(),
                                "there but", ours.dump(), "in this run"},
                               " "));
    }
    for (const nlohmann::json& run : earlier.at("runs")) {
      if (Contains(EngineNames(), run.at("engine").get<std::string>())) {
        AddRun(run);
      }
    }
  } catch (const nlohmann::json::exception& error) {
    throw UsageError(path + " is not a firn bench report: " + error.what());
  }
}

void Report::AddFailure(const std::string& message) {
  Log("\nfirn bench: " + message);
  FindOrAdd(failures_, message, std::identity());
}

// The names are also JSON fields.
std::vector<std::pair<std::string, std::string>> Report::Facts() const {
  utsname kernel{};
  ::uname(&kernel);
  const std::string limit = std::to_string(options_.memory_limit_bytes >> 20);
  std::vector<std::pair<std::string, std::string>> facts = {
      {"machine", MachineName()},
      {"kernel", std::string(kernel.sysname) + " " + kernel.release},
      {"file system", FileSystemOf(options_.data)},
      {"repeats", std::to_string(options_.repeats) + ", engines interleaved"},
      {"seed", std::to_string(options_.seed)},
      {"reads in a row", std::to_string(options_.reads)},
      {"sustained row", Rounded(options_.sustained_minutes) + " minutes"},
      {"scale", options_.scale == 1 ? "" : Rounded(options_.scale)},
      {"values", "50% compressible, unless the family has its own"},
      {"codecs", CodecVersions()},
      {"durability", "process: writes survive kill -9; synced writes survive power loss"},
      {kPrevious, Contains(options_.engines, kPrevious)
                      ? "the Firn in " + options_.previous + "; its figure follows each pair"
                      : ""},
      {"runs of before", Join(options_.add)},
      {"memory limit", limit == "0" ? "" : limit + " MiB, page cache included"},
      {"not built in", Join(MissingEngines())},
      {"failed", Join(failures_, "; ")}};
  std::erase_if(facts, [](const auto& fact) { return fact.second.empty(); });
  for (const EngineKind& kind : EngineKinds()) {
    for (const Family& family : Families()) {
      if (!Contains(options_.engines, kind.name) || !Contains(options_.families, family.name)) {
        continue;
      }
      for (const EngineOptions& engine : Configurations(options_, family, kind)) {
        std::string name = kind.NameWith(engine) + " " + kind.version;
        if (family.has_own_sets()) {
          name.append(", ").append(engine.tuning ? family.name : "default-options families");
        }
        FindOrAdd(facts, {name, kind.settings(engine)}, std::identity());
      }
    }
  }
  return facts;
}

std::vector<Strings> Report::SectionTable(const Section& section, Format format) const {
  const std::size_t columns = std::size(kSecondary) - (options_.is_larger_than_memory ? 0 : 1);
  std::vector secondary(kSecondary, kSecondary + (format == Format::kBrief ? 0 : columns));
  Strings engines = EngineNames();
  std::erase_if(engines, [&](const std::string& engine) { return !section.Has(engine); });
  std::erase_if(secondary, [&](const auto& column) {
    return std::ranges::none_of(
        engines, [&](const auto& engine) { return section.Has(engine, column.second); });
  });
  Strings headings = {"row", "unit", "baseline", "ratio"};
  headings.insert(headings.begin() + 2, engines.begin(), engines.end());
  const bool has_previous = section.Has(kPrevious);
  if (has_previous) {
    headings.emplace_back("ratio to previous");
  }
  for (const auto& [heading, figure] : secondary) {
    headings.emplace_back(heading);
  }
  std::vector<Strings> lines = {headings};
  for (const Row& row : section.rows) {
    Strings& cells = lines.emplace_back(Strings{row.name, UnitOf(row.main_figure)});
    for (const std::string& engine : engines) {
      cells.push_back(MedianAndRange(row.samples, engine, row.main_figure));
    }
    cells.insert(cells.end(), {row.Baseline(), Rounded(row.Speedup())});
    if (has_previous) {
      cells.push_back(Rounded(row.SpeedupOver(kPrevious)));
    }
    for (const auto& [heading, figure] : secondary) {
      const std::string pair = Rounded(row.samples.Median("firn", figure)) + "/" +
                               Rounded(row.samples.Median(row.Baseline(), figure));
      const std::string previous =
          has_previous ? "/" + Rounded(row.samples.Median(kPrevious, figure)) : "";
      cells.push_back(pair == "-/-" || figure == row.main_figure ? "" : pair + previous);
    }
  }
  return lines;
}

// Has one column for each data set and thread count that the family ran with.
std::vector<Strings> Report::RatioTable(std::string_view family) const {
  const auto columns = std::ranges::count(sections_, family, &Section::family);
  Strings blank(static_cast<std::size_t>(columns) + 1, "-");
  std::vector<Strings> lines = {{"row"}};
  for (const Section& section : sections_) {
    if (section.family == family) {
      const std::size_t column = lines[0].size();
      lines[0].push_back(section.Configuration());
      for (const Row& row : section.rows) {
        blank[0] = row.name;
        Strings& line = FindOrAdd(lines, blank, [](const Strings& cells) { return cells[0]; });
        line[column] = Rounded(row.Speedup());
      }
    }
  }
  return lines;
}

std::string Report::Tables(Format format) const {
  const bool markdown = format == Format::kMarkdown;
  std::string text;
  for (const auto& [name, value] : Facts()) {
    text.append(markdown ? "- " : "").append(name).append(": ").append(value).append("\n");
  }
  for (const Family& family : Families()) {
    if (const std::vector<Strings> lines = RatioTable(family.name); lines[0].size() > 2) {
      text += Render(std::string(family.name) + ", ratios", lines, markdown);
    }
  }
  for (const Section& section : sections_) {
    const std::size_t runs = section.rows.front().samples.runs();
    const std::string count = runs == 1 ? "one run" : std::to_string(runs) + " runs";
    text += Render(Join({section.family, section.Configuration(), count}),
                   SectionTable(section, format), markdown);
  }
  return text + "\nratio: baseline / firn, so above 1 firn is better; pairs are firn/baseline\n";
}

std::string Report::Json() const {
  nlohmann::json json = Conditions(options_);
  json["options"].update({{"engines", options_.engines},
                          {"families", options_.families},
                          {"sets", options_.sets},
                          {"threads", options_.threads},
                          {"repeats", options_.repeats},
                          {"seed", options_.seed}});
  for (const auto& [name, value] : Facts()) {
    json["facts"][name] = value;
  }
  json.update({{"failures", failures_}, {"runs", runs_}, {"rows", nlohmann::json::array()}});
  for (const Section& section : sections_) {
    for (const Row& row : section.rows) {
      nlohmann::json out = {{"set", section.set},
                            {"threads", section.threads},
                            {"family", section.family},
                            {"row", row.name},
                            {"main_figure", row.main_figure}};
      for (const std::string& engine : EngineNames()) {
        if (const auto median = row.samples.Median(engine, row.main_figure)) {
          const std::vector<double> all = row.samples.Sorted(engine, row.main_figure);
          out["engines"][engine] = {{"median", *median}, {"min", all.front()}, {"max", all.back()}};
        }
      }
      if (row.Baseline() != "-") {
        out["better_peer"] = row.Baseline();
      }
      if (const auto ratio = row.Speedup()) {
        out["ratio"] = *ratio;
      }
      json["rows"].push_back(out);
    }
  }
  return json.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace firn::bench
