// SPDX-License-Identifier: Apache-2.0
//
// `firn du` shows which prefixes take the space of a directory or a node
// (docs/data/space.md).
#include <algorithm>
#include <cmath>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/commands/dense_output.h"
#include "cli/commands/usage_output.h"
#include "cli/common/json_output.h"
#include "cli/common/path_kind.h"
#include "cli/common/progress_ticker.h"
#include "cli/store/directory_opener.h"
#include "cli/store/store_command.h"
#include "db/engine.h"
#include "firn/reader.h"
#include "server/usage/file_sizes.h"
#include "server/usage/space_usage.h"

namespace firn::cli {

namespace {

using server::Area;
using server::AreaSpace;
using server::PrefixSpace;
using server::Space;

struct SpaceReport {
  std::string source;  // The directory, or the node's address.
  bool is_node = false;
  std::vector<AreaSpace> areas{};
  server::FileSizes files{};  // Of the whole store.

  std::uint64_t bytes() const {
    std::uint64_t sum = 0;
    for (const AreaSpace& area : areas) {
      sum += area.total.bytes;
    }
    return sum;
  }
};

// A reader takes no lock, and keeps the files that a writer deletes.
Result<SpaceReport> MeasureDirectory(const StoreFlags& flags, server::SpaceQuery query) {
  const std::string& directory = flags.directory;
  FIRN_TRY(RequireSource(directory, PathKind::kDatabase));
  FIRN_TRY_ASSIGN(const std::shared_ptr<Engine> engine, flags.opener->Follow(directory, {}));
  const Reader closes_engine(engine);
  query.is_node = !engine->Applied().state.empty();
  FIRN_TRY_ASSIGN(std::vector<AreaSpace> areas, MeasureSpace(*engine, query));
  return SpaceReport{.source = directory,
                     .is_node = query.is_node,
                     .areas = std::move(areas),
                     .files = server::SizesOfAllFiles(*engine)};
}

Space SpaceOf(const v1::Space& space) { return {space.bytes(), space.old_bytes(), space.keys()}; }

AreaSpace AreaSpaceOf(const v1::ApiSpace& api) {
  AreaSpace area{.area = Area::kOther,
                 .keyspace = api.keyspace(),
                 .total = SpaceOf(api.total()),
                 .other = SpaceOf(api.other())};
  if (api.api() == v1::API_FIRN) {
    area.area = api.keyspace().empty() ? Area::kKeys : Area::kKeyspace;
  } else if (api.api() == v1::API_ETCD) {
    area.area = Area::kEtcd;
  }
  for (const v1::PrefixSpace& prefix : api.prefixes()) {
    area.prefixes.push_back(
        {prefix.prefix(), static_cast<int>(prefix.depth()), SpaceOf(prefix.space())});
  }
  return area;
}

// In the order of MeasureSpace.
std::vector<AreaSpace> AreasOf(const v1::GetSpaceUsageResponse& response) {
  std::vector<AreaSpace> areas;
  for (const auto* list : {&response.apis(), &response.keyspaces()}) {
    for (const v1::ApiSpace& api : *list) {
      areas.push_back(AreaSpaceOf(api));
    }
  }
  if (response.has_changes()) {
    const Space changes = SpaceOf(response.changes());
    areas.push_back({.area = Area::kChanges, .total = changes, .other = changes});
  }
  std::ranges::sort(areas, {}, [](const AreaSpace& area) {
    return std::tuple(area.area == Area::kOther, UINT64_MAX - area.total.bytes, area.area);
  });
  return areas;
}

client::Reply<SpaceReport> MeasureNode(const ClientContext& context,
                                       const server::SpaceQuery& query) {
  v1::GetSpaceUsageRequest request;
  if (query.only_etcd || query.only_keys) {
    request.set_api(query.only_etcd ? v1::API_ETCD : v1::API_FIRN);
  }
  request.set_keyspace(query.keyspace);
  request.set_prefix(query.prefix);
  request.set_depth(static_cast<std::uint32_t>(query.depth));
  const std::set<char> separators(query.separators.begin(), query.separators.end());
  request.mutable_separators()->assign(separators.begin(), separators.end());
  request.set_limit(static_cast<std::uint32_t>(query.limit));
  SpaceReport report{.source = "", .is_node = true};
  const auto response = context.client->Call(request, context.options, &report.source);
  if (!response) {
    return ExplainOlderRelease(response.error());
  }
  if (response->keyspace() != query.keyspace) {
    return ExplainOlderRelease(
        {client::FailureKind::kInvalid, report.source + ": has no keyspaces"});
  }
  const v1::FileSizes& files = response->files();
  report.files = {files.uncompressed_bytes(), files.stored_bytes(), files.saved_bytes()};
  report.areas = AreasOf(*response);
  return report;
}

std::string AreaName(const SpaceReport& report, Area area) {
  switch (area) {
    case Area::kKeys: return report.is_node ? "firn.v1" : "keys";
    case Area::kEtcd: return "etcd";
    case Area::kKeyspace: return "keyspace";
    case Area::kChanges: return "changes";
    case Area::kOther: break;
  }
  return report.is_node ? "internal" : "rest";
}

double ShareOf(std::uint64_t part, std::uint64_t whole) {
  return static_cast<double>(part) / static_cast<double>(std::max<std::uint64_t>(whole, 1));
}

std::string SpaceText(const ClientContext& context, const SpaceReport& report) {
  const std::uint64_t total = report.bytes();
  std::vector<TextRow> rows{{"SIZE", "SHARE", "OLD", "KEYS", "PREFIX"}};
  const auto add = [&](const Space& space, const std::string& name) {
    rows.push_back({text::RoundedSize(space.bytes),
                    FixedPoint(100 * ShareOf(space.bytes, total), 1) + "%",
                    FixedPoint(100 * ShareOf(space.old_bytes, space.bytes), 0) + "%",
                    std::to_string(space.keys), name});
  };
  for (const AreaSpace& area : report.areas) {
    const std::string keyspace = Write(Notation::kEscaped, area.keyspace);
    add(area.total, AreaName(report, area.area) + (keyspace.empty() ? "" : " " + keyspace));
    for (const PrefixSpace& prefix : area.prefixes) {
      add(prefix.space, Indented(prefix.depth, context.Encode(prefix.prefix)));
    }
    if (!area.prefixes.empty() && area.other.bytes > area.prefixes.size()) {  // Not just rounding.
      add(area.other, Indented(1, "(other)"));
    }
  }
  const std::string source = Write(Notation::kEscaped, report.source);
  if (report.areas.empty()) {
    return "no such data in " + source + "\n";
  }
  return FigureTable(std::move(rows)) + text::RoundedSize(total) + " in " + source +
         ". All figures are estimates. OLD is overwritten, deleted, expired or history.\n" +
         SavingLine(report.files);
}

JsonObject SpaceJson(const ClientContext& context, const SpaceReport& report) {
  const std::uint64_t total = report.bytes();
  const auto with = [total](JsonObject json, const Space& space) {
    json.Add("bytes", space.bytes);
    json.Add("share", std::round(1e4 * ShareOf(space.bytes, total)) / 1e4);
    json.Add("old_bytes", space.old_bytes);
    json.Add("keys", space.keys);
    return json;
  };
  JsonArray areas;
  for (const AreaSpace& area : report.areas) {
    JsonObject json{{"area", AreaName(report, area.area)}};
    if (area.area == Area::kKeyspace) {
      AddBytes(json, "keyspace", area.keyspace, Notation::kLiteral);
    }
    json = with(std::move(json), area.total);
    JsonArray prefixes;
    for (const PrefixSpace& prefix : area.prefixes) {
      JsonObject named;
      AddBytes(named, "prefix", prefix.prefix, context.notation);
      named.Add("depth", prefix.depth);
      prefixes.Append(with(std::move(named), prefix.space));
    }
    json.Add("prefixes", prefixes);
    json.Add("other", with({}, area.other));
    areas.Append(json);
  }
  return WithSaving(
      {{"source", report.source}, {"estimated", true}, {"bytes", total}, {"areas", areas}},
      report.files);
}

constexpr const char* kDuHelp =
    R"(  firn du
  firn du --etcd /registry/ --depth 2
  firn du --data ./db --keyspace users --json

Sizes are those of one node's tables and blob files. Data that is not flushed counts uncompressed.
The Raft log and the garbage in blob files do not count. The sample reads at most about 512 tables,
and each cold table costs a request. Expect an error of about 1% of the total, and more for OLD, for
KEYS, and for prefixes that compress very differently.

KEYS counts live keys. An expired key counts as OLD, but one that an add or append wrote may count
as live until a compaction. A cluster needs room for one small write to free expired keys.

The row "changes" is the change feed. "internal" holds sessions, leases, users, and the keyspaces
that are dropped, beyond --limit or not readable by you. In a directory, "rest" holds such keyspaces
and the change log. (other) holds the prefixes that are small or that you may not read in full.
)";

}  // namespace

void AddDuCommand(const ClientRoot& root) {
  const StoreCommand command(root, "du", "Show which key prefixes take the space", kDuHelp,
                             StoreAccess::kRead);
  const PrefixFlags flags(command, 20);
  command.argument("--firn").Excludes({"--etcd"});
  command.ExcludeDataFor("--firn");
  command.Run([command, flags](const ClientContext& context) -> Outcome {
    FIRN_TRY(command.RejectLocationAsKey(flags.prefix));
    const StoreFlags& store = command.store_flags();
    if (command.Has("--etcd-endpoint")) {
      return Error{ErrorCode::kInvalidArgument,
                   "etcd's API cannot estimate space: give the node's firn.v1 address to "
                   "--endpoints, and select etcd's keys with --etcd"};
    }
    server::SpaceQuery query{.only_etcd = store.is_etcd,
                             .only_keys = flags.only_firn,
                             .keyspace = store.keyspace,
                             .depth = flags.depth,
                             .limit = flags.limit};
    FIRN_TRY_ASSIGN(query.prefix, context.Decode(flags.prefix));
    FIRN_TRY_ASSIGN(query.separators, context.Decode(flags.separators));
    if (std::max(query.prefix.size(), query.keyspace.size()) > kKeyBytesMax) {
      return Error{ErrorCode::kInvalidArgument, "--keyspace or PREFIX is longer than any key"};
    }
    FIRN_TRY_ASSIGN(const SpaceReport report, WithProgress("measuring", [&] {
                      return command.has_directory() ? AsReply(MeasureDirectory(store, query))
                                                     : MeasureNode(context, query);
                    }));
    return context.PrintResult(SpaceJson(context, report), SpaceText(context, report));
  });
}

}  // namespace firn::cli
