// SPDX-License-Identifier: Apache-2.0
//
// `firn top` sums the members' samples of their load by client, user, keyspace, prefix or method
// (docs/data/space.md).
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/text/ascii.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/commands/usage_output.h"
#include "cli/common/json_output.h"
#include "cli/common/key_presses.h"
#include "cli/common/terminal_size.h"
#include "cli/store/client_command.h"
#include "cli/store/member_status.h"
#include "env/thread_scheduler.h"

namespace firn::cli {

namespace {

// Amounts per second.
struct LoadRates {
  double requests = 0;
  double bytes_in = 0;
  double bytes_out = 0;
  double seconds = 0;

  void Add(const LoadRates& other, double scale = 1) {
    requests += other.requests * scale;
    bytes_in += other.bytes_in * scale;
    bytes_out += other.bytes_out * scale;
    seconds += other.seconds * scale;
  }
  // Orders rows, so that both many requests and many bytes bring one to the top.
  double WeightIn(const LoadRates& total) const {
    return requests / std::max(total.requests, 1e-9) +
           (bytes_in + bytes_out) / std::max(total.bytes_in + total.bytes_out, 1e-9);
  }
};

struct LoadRow {
  std::string name;
  std::string api{};  // Only for a prefix.
  int depth = 0;
  std::string keyspace{};  // Only for a prefix. The empty prefix stands for all of it.
  LoadRates rates{};
};

struct LoadView {
  std::vector<std::string> dimensions;
  std::string prefix{};
  std::string api{};  // Empty for both.
  std::string separators{};
  int depth = 0;
  std::size_t limit = 0;
};

struct WatchedMember {
  std::uint64_t node = 0;
  std::string address;
  std::uint64_t since_ns = 0;
  std::optional<client::Failure> failure{};  // Of the last poll.
  double seconds = 0;                        // That `samples` cover.
  std::vector<v1::LoadSample> samples{};
};

std::string ApiOf(const v1::LoadSample& sample) {
  return sample.method().starts_with("firn.v1.") ? "firn.v1" : "etcd";
}

// With --node, only that node.
client::Reply<std::vector<WatchedMember>> MembersToWatch(const ClientContext& context) {
  std::string answered_by;
  FIRN_TRY_ASSIGN(const auto status, AskMemberStatus(context, context.options, &answered_by));
  std::vector<WatchedMember> members{{.node = status.node_id(), .address = answered_by}};
  for (const v1::Member& member : status.members()) {
    if (context.options.endpoint.empty() && member.node_id() != status.node_id() &&
        !member.client_address().empty()) {
      members.push_back({.node = member.node_id(), .address = member.client_address()});
    }
  }
  std::ranges::sort(members, {}, &WatchedMember::node);
  return members;
}

// Asks all members at once, so that one that is down does not delay the others.
void PollMembers(const ClientContext& context, const LoadView& view,
                 std::vector<WatchedMember>& members) {
  using LoadReply = client::Reply<v1::GetLoadResponse>;
  const auto timeout =
      context.options.timeout.count() > 0 ? context.options.timeout : kStatusTimeout;
  std::vector<std::future<LoadReply>> replies;
  for (const WatchedMember& member : members) {
    v1::GetLoadRequest request;
    request.set_since_ns(member.since_ns);
    const auto promise = std::make_shared<std::promise<LoadReply>>();
    replies.push_back(promise->get_future());
    context.client->Start(request, {.timeout = timeout, .endpoint = member.address},
                          [promise](LoadReply reply) { promise->set_value(std::move(reply)); });
  }
  for (std::size_t i = 0; i < members.size(); ++i) {
    WatchedMember& member = members[i];
    LoadReply reply = replies[i].get();
    member.failure = reply ? std::nullopt : std::optional(ExplainOlderRelease(reply.error()));
    // A first response may reach back to before this command.
    if (!reply || std::exchange(member.since_ns, reply->until_ns()) == 0) {
      continue;
    }
    member.seconds += static_cast<double>(reply->duration_ns()) / 1e9;
    for (v1::LoadSample& sample : *reply->mutable_samples()) {
      if (sample.key().starts_with(view.prefix) &&
          (view.api.empty() || ApiOf(sample) == view.api)) {
        member.samples.push_back(std::move(sample));
      }
    }
  }
}

// The samples of all members for one refresh.
class ClusterLoad {
 public:
  ClusterLoad(const std::vector<WatchedMember>& members, const LoadView& view) : view_(view) {
    for (const WatchedMember& member : members) {
      for (const v1::LoadSample& sample : member.samples) {
        Sample& added = samples_.emplace_back(Sample{.of = &sample});
        added.rates.Add(
            {sample.requests(), sample.bytes_in(), sample.bytes_out(), sample.seconds()},
            1 / std::max(member.seconds, 1e-9));
        total_.Add(added.rates);
      }
    }
    std::ranges::sort(samples_, {}, [](const Sample& each) -> auto& { return each.of->key(); });
  }

  const LoadRates& total() const { return total_; }

  // Returns the heaviest rows, and sums the rest in `other`.
  std::vector<LoadRow> RowsBy(const std::string& dimension, LoadRates& other) const {
    if (dimension == "prefix") {
      return PrefixRows(other);
    }
    const auto name = dimension == "client"     ? &v1::LoadSample::client
                      : dimension == "user"     ? &v1::LoadSample::user
                      : dimension == "keyspace" ? &v1::LoadSample::keyspace
                                                : &v1::LoadSample::method;
    return HeaviestRows(SumsBy(name), other);
  }

 private:
  struct Sample {
    const v1::LoadSample* of;
    LoadRates rates{};
  };

  std::map<std::string, LoadRates> SumsBy(decltype(&v1::LoadSample::client) name) const {
    std::map<std::string, LoadRates> sums;
    for (const Sample& sample : samples_) {
      sums[(sample.of->*name)()].Add(sample.rates);
    }
    return sums;
  }

  std::vector<LoadRow> HeaviestRows(const std::map<std::string, LoadRates>& sums,
                                    LoadRates& other) const {
    std::vector<LoadRow> rows;
    rows.reserve(sums.size());
    for (const auto& [each, rates] : sums) {
      rows.push_back({.name = each, .rates = rates});
    }
    std::ranges::sort(rows, {}, [this](const LoadRow& row) {
      return std::pair(-row.rates.WeightIn(total_), std::string_view(row.name));
    });
    for (; rows.size() > view_.limit; rows.pop_back()) {
      other.Add(rows.back().rates);
    }
    return rows;
  }

  // Each of the heaviest keyspaces has a row of its own, and a share of the limit for its prefixes.
  std::vector<LoadRow> PrefixRows(LoadRates& other) const {
    std::vector<LoadRow> rows;
    for (const char* api : {"firn.v1", "etcd"}) {
      other.Add(AddPrefixRows({.name = "", .api = api}, view_.limit, rows));
    }
    std::map<std::string, LoadRates> sums = SumsBy(&v1::LoadSample::keyspace);
    sums.erase("");
    const std::vector<LoadRow> keyspaces = HeaviestRows(sums, other);
    for (const LoadRow& each : keyspaces) {
      const LoadRow whole{
          .name = "", .api = "firn.v1", .depth = 1, .keyspace = each.name, .rates = each.rates};
      rows.push_back(whole);
      AddPrefixRows(whole, view_.limit / keyspaces.size(), rows);
    }
    return rows;
  }

  // Returns the load of `parent` that no added row has. A sample that stands for several requests
  // says little about its own prefix.
  LoadRates AddPrefixRows(const LoadRow& parent, std::size_t limit,
                          std::vector<LoadRow>& rows) const {
    std::vector<server::WeightedKey> keys;
    std::vector<const LoadRates*> rates;
    for (const Sample& sample : samples_) {
      if (sample.of->keyspace() == parent.keyspace && ApiOf(*sample.of) == parent.api) {
        const double weight = sample.rates.WeightIn(total_);
        keys.push_back({sample.of->key(), weight, sample.of->requests() > 1 ? weight : 0});
        rates.push_back(&sample.rates);
      }
    }
    std::vector<bool> is_named(keys.size());
    for (server::ChosenPrefix& chosen :
         server::ChoosePrefixes(keys, {.prefix = view_.prefix,
                                       .depth = view_.depth,
                                       .separators = view_.separators,
                                       .limit = limit})) {
      LoadRow& row = rows.emplace_back(LoadRow{std::move(chosen.prefix), parent.api,
                                               parent.depth + chosen.depth, parent.keyspace});
      for (std::size_t i = chosen.begin; i < chosen.end; ++i) {
        row.rates.Add(*rates[i]);
        is_named[i] = true;
      }
    }
    LoadRates other;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      other.Add(*rates[i], is_named[i] ? 0 : 1);
    }
    return other;
  }

  const LoadView& view_;
  std::vector<Sample> samples_;  // By key.
  LoadRates total_;
};

TextRow RatesRow(const LoadRates& rates, const std::string& name) {
  const auto bytes = [](double rate) {
    return text::RoundedSize(static_cast<std::uint64_t>(std::round(rate)));
  };
  return {FixedPoint(rates.requests, 1), bytes(rates.bytes_in), bytes(rates.bytes_out),
          FixedPoint(1000 * rates.seconds, 1), name};
}

std::string RowName(const ClientContext& context, const LoadRow& row) {
  if (!row.keyspace.empty()) {
    return "keyspace " + Write(Notation::kEscaped, row.keyspace) +
           (row.name.empty() ? "" : Indented(row.depth - 1, context.Encode(row.name)));
  }
  if (!row.api.empty()) {
    return (row.api == "etcd" ? "etcd     " : "firn.v1  ") +
           Indented(row.depth - 1, context.Encode(row.name));
  }
  return row.name.empty() ? "(none)" : Write(Notation::kEscaped, row.name);
}

std::string LoadText(const ClientContext& context, const std::vector<WatchedMember>& members,
                     const LoadView& view) {
  const ClusterLoad load(members, view);
  const auto header = [](const std::string& name) {
    return TextRow{"REQUESTS/S", "IN/S", "OUT/S", "MS/S", name};
  };
  const auto answered =
      std::ranges::count_if(members, [](const WatchedMember& each) { return !each.failure; });
  std::vector<TextRow> rows{
      header("ESTIMATED FROM A SAMPLE"),
      RatesRow(load.total(), "total of " + std::to_string(answered) + " of " +
                                 std::to_string(members.size()) + " members")};
  for (const std::string& dimension : view.dimensions) {
    const std::string title = text::UpperCase(dimension);
    rows.insert(rows.end(), {TextRow(rows.front().size()), header(title)});
    LoadRates other;
    for (const LoadRow& row : load.RowsBy(dimension, other)) {
      rows.push_back(RatesRow(row.rates, RowName(context, row)));
    }
    if (other.requests > 0 || other.bytes_out > 0) {
      rows.push_back(RatesRow(other, "(other)"));
    }
  }
  std::string text;
  for (const WatchedMember& member : members) {
    if (member.failure) {
      text += NodeName(member.node) + " is missing: " + member.failure->Describe() + "\n";
    }
  }
  return text + FigureTable(std::move(rows));
}

// Shortens all tables alike, so that the total and the heaviest rows of each stay in view.
std::string LoadScreen(const ClientContext& context, const std::vector<WatchedMember>& members,
                       LoadView view) {
  const TerminalSize size = TerminalSize::Of(context.streams.out);
  std::string text = LoadText(context, members, view);
  while (size.RowsOf(text) >= size.rows && view.limit > 1) {
    view.limit =
        static_cast<decltype(view.limit)>(std::min<std::size_t>(view.limit - 1, size.rows));
    text = LoadText(context, members, view);
  }
  return size.Fit(text);
}

JsonObject WithRates(JsonObject json, const LoadRates& rates) {
  const auto rounded = [](double rate) { return std::round(100 * rate) / 100; };
  json.Add("requests_per_second", rounded(rates.requests));
  json.Add("bytes_in_per_second", rounded(rates.bytes_in));
  json.Add("bytes_out_per_second", rounded(rates.bytes_out));
  json.Add("ms_per_second", rounded(1000 * rates.seconds));
  return json;
}

JsonObject LoadJson(const ClientContext& context, const std::vector<WatchedMember>& members,
                    const LoadView& view) {
  const ClusterLoad load(members, view);
  JsonArray watched;
  for (const WatchedMember& member : members) {
    JsonObject json{
        {"node_id", member.node}, {"address", member.address}, {"seconds", member.seconds}};
    if (member.failure) {
      json.Add("error", member.failure->Describe());
    }
    watched.Append(json);
  }
  JsonObject json{{"estimated", true}, {"members", watched}};
  json.Add("total", WithRates({}, load.total()));
  std::set<std::string> written;
  for (const std::string& dimension : view.dimensions) {
    if (!written.insert(dimension).second) {
      continue;
    }
    LoadRates other;
    JsonArray rows;
    for (const LoadRow& row : load.RowsBy(dimension, other)) {
      JsonObject named;
      AddBytes(named, dimension, row.name, row.api.empty() ? Notation::kLiteral : context.notation);
      if (!row.api.empty()) {
        named.Add("api", row.api);
        named.Add("depth", row.depth);
      }
      named = WithRates(std::move(named), row.rates);
      if (!row.keyspace.empty()) {
        AddBytes(named, "keyspace", row.keyspace, Notation::kLiteral);
      }
      rows.Append(named);
    }
    json.Add("by_" + dimension, JsonObject{{"rows", rows}, {"other", WithRates({}, other)}});
  }
  return json;
}

struct Refreshes {
  const char* TextBefore(std::uint64_t table) const {
    if (clears_screen) {
      return "\x1b[H\x1b[2J";
    }
    return table == 0 ? "" : "\n";
  }
  // The last table stays, so the user can scroll through it.
  bool IsRedrawn(std::uint64_t table) const { return clears_screen && table + 1 != count; }

  double interval_seconds = 0;
  std::uint64_t count = 0;  // 0 is no limit.
  bool clears_screen = false;
};

void MarkMembersWithoutSamples(std::vector<WatchedMember>& members) {
  for (WatchedMember& member : members) {
    if (!member.failure && member.seconds == 0) {
      member.failure = {client::FailureKind::kUnavailable,
                        member.address + ": has only just begun to answer"};
    }
  }
}

// Waits until `deadline`, unless the user presses q. `keys` is null if the output is no terminal.
bool QuitsBefore(std::chrono::nanoseconds deadline, Scheduler& scheduler, KeyPresses* keys) {
  const Clock& clock = scheduler.clock();
  do {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(
        std::max(deadline - clock.Now(), std::chrono::nanoseconds(0)));
    if (keys == nullptr) {
      scheduler.Pause(left);
    } else if (keys->Next(left) == 'q') {
      return true;
    }
  } while (clock.Now() < deadline);
  return false;
}

// Members keep only a few seconds of samples, so a longer interval takes several polls.
Outcome WatchLoad(const ClientContext& context, const LoadView& view, const Refreshes& refreshes) {
  FIRN_TRY_ASSIGN(std::vector<WatchedMember> members, MembersToWatch(context));
  const std::shared_ptr<Scheduler> scheduler = MakeThreadScheduler(1);
  const Clock& clock = scheduler->clock();
  const int polls = static_cast<int>(std::ceil(refreshes.interval_seconds));
  const auto period = std::chrono::duration_cast<std::chrono::nanoseconds>(
      std::chrono::duration<double>(refreshes.interval_seconds / polls));
  const auto has_failed = [](const WatchedMember& member) { return member.failure.has_value(); };
  const auto keys = refreshes.clears_screen ? std::make_unique<KeyPresses>() : nullptr;
  std::chrono::nanoseconds polled_at = clock.Now();
  PollMembers(context, view, members);
  for (std::uint64_t shown = 0; refreshes.count == 0 || shown < refreshes.count; ++shown) {
    if (shown == 0 && std::ranges::all_of(members, has_failed)) {
      return *members.front().failure;
    }
    for (int poll = 0; poll < polls; ++poll) {
      if (QuitsBefore(polled_at + period, *scheduler, keys.get())) {
        return kOk;
      }
      polled_at = clock.Now();
      PollMembers(context, view, members);
    }
    MarkMembersWithoutSamples(members);
    if (context.is_json) {
      context.Print(JsonLine(LoadJson(context, members, view)));
    } else {
      context.Print(refreshes.TextBefore(shown) + (refreshes.IsRedrawn(shown)
                                                       ? LoadScreen(context, members, view)
                                                       : LoadText(context, members, view)));
    }
    if (std::fflush(context.streams.out) != 0) {
      break;  // ClientCommand reports it.
    }
    for (WatchedMember& member : members) {
      member.seconds = 0;
      member.samples.clear();
    }
  }
  return kOk;
}

constexpr const char* kTopHelp =
    R"(  firn top
  firn top --etcd /registry/pods/ --by client,method
  firn top --json --interval 10

The tables sum all members. OUT/S includes scans and watch events. MS/S is the time that reads and
writes took, including their waits. A range or a watch counts for the key at which it starts. A
batch or a transaction counts as one request, for one of its keys at random. Behind a proxy, the
client is the proxy. The user is (none) if authentication is off or has refused the request.

A member samples only while this command runs, in at most 26 MB of memory. The figures are exact
below about 2,000 requests a second. Above that rate, a row with a tenth of the load is within about
10%. The command connects to the port of firn.v1, also for etcd's keys. If authentication is on, it
needs the root role.
)";

}  // namespace

void AddTopCommand(const ClientRoot& root) {
  const ClientCommand command(root, "top", "Show which clients, users and prefixes cause the load",
                              kTopHelp);
  const PrefixFlags flags(command, 10);
  const bool& only_etcd = command.Flag("--etcd", "Show only the calls of etcd's API");
  command.argument("--firn").Excludes({"--etcd"});
  auto& dimensions = command.New<std::vector<std::string>>({"client", "user", "prefix"});
  command.Bind("--by", dimensions, "Comma-separated tables to show [client,user,prefix]")
      .CommaSeparated()
      .Check(OneOf({"client", "user", "prefix", "method", "keyspace"}));
  const double& interval = command.Option<double>("--interval", "Seconds to measure for each table",
                                                  2, InRange(0.1, 30.0));
  command.argument("--interval").Duration();
  const std::uint64_t& count =
      UnsignedOption(command, "--count",
                     "Number of refreshes, where 0 is no limit [0 on a terminal, otherwise 1]");
  command.Run([&, command, flags](const ClientContext& context) -> Outcome {
    if (std::isnan(interval)) {
      return Error{ErrorCode::kInvalidArgument, "--interval must be a number"};
    }
    LoadView view{.dimensions = dimensions, .depth = flags.depth, .limit = flags.limit};
    if (only_etcd || flags.only_firn) {
      view.api = only_etcd ? "etcd" : "firn.v1";
    }
    FIRN_TRY_ASSIGN(view.prefix, context.Decode(flags.prefix));
    FIRN_TRY_ASSIGN(view.separators, context.Decode(flags.separators));
    const bool is_live = !context.is_json && ::isatty(::fileno(context.streams.out)) != 0;
    return WatchLoad(context, view,
                     {.interval_seconds = interval,
                      .count = command.Has("--count") || is_live ? count : 1,
                      .clears_screen = is_live});
  });
}

}  // namespace firn::cli
