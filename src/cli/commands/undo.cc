// SPDX-License-Identifier: Apache-2.0
//
// `firn undo` brings the keys of a prefix back from the archive into a running cluster, or into a
// directory.
#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "archive/restore/exact_moment.h"
#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/text/ascii.h"
#include "cli/archive/archive_location.h"
#include "cli/archive/archive_restore.h"
#include "cli/archive/key_flag.h"
#include "cli/archive/moment_flags.h"
#include "cli/archive/reported_url.h"
#include "cli/commands/commands.h"
#include "cli/common/json_output.h"
#include "cli/common/path_kind.h"
#include "cli/common/prefix_end.h"
#include "cli/common/progress_ticker.h"
#include "cli/store/directory_command.h"
#include "cli/store/directory_opener.h"
#include "cli/store/etcd_connection.h"
#include "cli/store/member_status.h"
#include "cli/store/stores.h"
#include "cli/undo/prefix_undo.h"
#include "db/database_handle.h"
#include "db/engine.h"
#include "env/thread_scheduler.h"
#include "replica/state/historical_reader.h"
#include "replica/state/store_view.h"

namespace firn::cli {

namespace {

// Where the archive and the etcd API are.
struct UndoCluster {
  std::uint64_t id = 0;
  std::set<std::string> archive_urls{};
  std::string etcd_url{};
};

struct UndoRequest {
  const MomentFlags& moment_flags;
  UndoOptions options;
  bool omits_keyspaces = false;
  WantedMoment wanted{};
  std::string api{};  // These may be empty.
  std::string archive_url{};
  std::string etcd_url{};
  std::string from{};
  encryption::OptionalKey key{};
};

void NoteMemberStatus(const v1::GetStatusResponse& status, const std::string& endpoint,
                      UndoCluster& cluster) {
  if (status.has_archive()) {
    cluster.archive_urls.insert(status.archive().url());
  }
  if (cluster.etcd_url.empty()) {
    cluster.etcd_url = EtcdUrlOf(status, endpoint);
  }
}

Reply<std::unique_ptr<EtcdConnection>> ConnectToEtcd(const ClientContext& context,
                                                     const std::string& url) {
  if (url.empty()) {
    return client::Failure{client::FailureKind::kInvalid,
                           "the prefix had etcd keys, but no node reports an etcd address: pass "
                           "--etcd-endpoint, or --api firn"};
  }
  return EtcdConnection::Open(context.client_options, url);
}

// A node that runs as etcd has its firn.v1 port on loopback, so that port must not be required.
client::Reply<UndoCluster> DiscoverCluster(const ClientContext& context,
                                           const UndoRequest& request) {
  UndoCluster cluster{.etcd_url = request.etcd_url};
  if (!request.etcd_url.empty() && !request.archive_url.empty()) {
    FIRN_TRY_ASSIGN(const auto etcd, ConnectToEtcd(context, request.etcd_url));
    FIRN_TRY_ASSIGN(cluster.id, etcd->AskClusterId());
  } else {
    FIRN_TRY(LogInForStatus(context, context.options.timeout));
    std::string endpoint;
    FIRN_TRY_ASSIGN(const auto first, AskMemberStatus(context, context.options, &endpoint));
    cluster.id = first.cluster_id();
    NoteMemberStatus(first, endpoint, cluster);
    for (const v1::Member& member : first.members()) {
      if (member.node_id() == first.node_id() || member.client_address().empty()) {
        continue;
      }
      const client::CallOptions at{.timeout = kStatusTimeout, .endpoint = member.client_address()};
      if (const auto status = context.client->Call(v1::GetStatusRequest(), at);
          status && status->cluster_id() == cluster.id) {
        NoteMemberStatus(*status, at.endpoint, cluster);
      }
    }
  }
  if (!request.archive_url.empty()) {
    cluster.archive_urls = {request.archive_url};
    return cluster;
  }
  if (cluster.archive_urls.erase("") > 0 && cluster.archive_urls.empty()) {
    return client::Failure{client::FailureKind::kRefused,
                           "the nodes name their archive only to a user: get a token with `firn "
                           "etcd token` and pass it as --token"};
  }
  for (const std::string& url : cluster.archive_urls) {
    if (const Result<void> safe = CheckReportedUrl(url, s3::ProcessEnvironment()); !safe) {
      return InvalidRequest(safe.error().context);
    }
  }
  return cluster;
}

// Members may archive to directories that only their own hosts have.
Result<std::vector<FoundArchive>> FindClusterArchives(const UndoCluster& cluster,
                                                      const std::string& from,
                                                      const encryption::OptionalKey& key) {
  Error error{ErrorCode::kInvalidArgument,
              "no member that responds has an archive: pass --archive URL, or restore a backup"};
  std::optional<Error> unreadable;
  std::vector<FoundArchive> own;
  for (const std::string& url : cluster.archive_urls) {
    const Result<std::vector<FoundArchive>> found = FindArchives(url, from, key);
    if (!found && found.error().code != ErrorCode::kNotFound &&
        text::LowerCase(url).starts_with("s3:")) {
      return found.error();
    }
    if (!found) {
      error = found.error();
      if (error.code != ErrorCode::kNotFound) {
        unreadable = error;
      }
      continue;
    }
    error = {ErrorCode::kInvalidArgument,
             url + " holds no archive of cluster " + ClusterName(cluster.id) +
                 ": to take keys from another cluster, name it with --from"};
    for (const FoundArchive& archive : *found) {
      if (archive.member && (!from.empty() || archive.member->cluster == cluster.id)) {
        own.push_back(archive);
      }
    }
  }
  if (own.empty()) {
    return unreadable.value_or(error);
  }
  return own;
}

// The mistake itself is a write after the moment. Until it is archived, earlier writes may not be.
Result<FoundMoment> AwaitMoment(const UndoCluster& cluster, const UndoRequest& request) {
  constexpr int kAttemptsMax = 12;
  constexpr std::chrono::milliseconds kPollInterval{250};
  for (int attempt = 1;; ++attempt) {
    FIRN_TRY_ASSIGN(const auto archives, FindClusterArchives(cluster, request.from, request.key));
    FIRN_TRY_ASSIGN(const bool is_reached, Reaches(archives, request.wanted));
    if (is_reached) {
      return FindMoment(archives, request.wanted);
    }
    if (attempt == kAttemptsMax) {
      FIRN_TRY_ASSIGN(const FoundMoment newest, FindMoment(archives, {}));
      return Error{ErrorCode::kNotFound,
                   "the archive ends before that moment, at " + DescribePoint(newest.point) +
                       ": either nothing has been written since, or it lags (see 'firn status')"};
    }
    MakeThreadScheduler()->Pause(kPollInterval);
  }
}

std::vector<PrefixUndo> PlanUndos(const ClientContext& context, const UndoCluster& cluster,
                                  const UndoRequest& request) {
  using Connection = client::Reply<std::unique_ptr<Store>>;
  std::vector<PrefixUndo> undos;
  if (request.api != "etcd") {
    undos.emplace_back(context, request.options, PrefixUndo::Api::kFirn, [&]() -> Connection {
      FIRN_TRY_ASSIGN(const auto status, AskMemberStatus(context, context.options));
      if (status.cluster_id() != cluster.id) {
        return client::Failure{client::FailureKind::kInvalid,
                               "--endpoints and --etcd-endpoint name different clusters"};
      }
      return NewFirnStore(*context.client, context.options);
    });
  }
  if (request.api != "firn" && request.options.keyspace.name.empty()) {
    undos.emplace_back(context, request.options, PrefixUndo::Api::kEtcd, [&]() -> Connection {
      FIRN_TRY_ASSIGN(auto etcd, ConnectToEtcd(context, cluster.etcd_url));
      FIRN_TRY_ASSIGN(const std::uint64_t id, etcd->AskClusterId());
      if (id != cluster.id) {
        return InvalidRequest(cluster.etcd_url +
                              " belongs to another cluster: check --etcd-endpoint");
      }
      return NewEtcdStore(std::move(etcd));
    });
  }
  return undos;
}

void PrintUndoResult(const ClientContext& context, const FoundMoment& moment,
                     const std::vector<PrefixUndo>& undos, bool is_dry_run) {
  JsonObject json{{"archive", LocationOf(*moment.archive.store)},
                  {"time", DescribeTime(moment.point.time)},
                  {"revision", moment.point.sequence.value},
                  {"dry_run", is_dry_run}};
  std::string text;
  for (const PrefixUndo& undo : undos) {
    json.Add(undo.api_name(), undo.SummaryJson());
    text += undo.keys() == 0 ? "" : undo.Summary();
  }
  context.PrintResult(json, text);
}

Result<void> AnnounceMoment(const ClientContext& context, const UndoRequest& request,
                            const FoundMoment& moment) {
  FIRN_TRY(request.moment_flags.WarnOrStop(moment, context.streams.err));
  context.Warn("reading the state of " + DescribePoint(moment.point) + " from " +
               LocationOf(*moment.archive.store));
  if (request.wanted.time) {  // An age would name a later moment the next time.
    context.Warn("to repeat this undo, use --to " + request.wanted.time->Describe());
  }
  return {};
}

template <typename Past>
int RunUndos(const ClientContext& context, const UndoRequest& request, const FoundMoment& moment,
             const Past& past, std::vector<PrefixUndo> undos) {
  int exit_code = kOk;
  std::uint64_t keys = 0;
  std::uint64_t too_large = 0;
  for (PrefixUndo& undo : undos) {
    if (exit_code == kOk) {
      const auto run = [&] { return undo.Run(past); };
      // A dry run lists its keys, with which progress would mix.
      exit_code = context.Report(request.options.is_dry_run ? run() : WithProgress("undoing", run));
    }
    if (const Reply<Done> closed = undo.Close(); !closed && exit_code == kOk) {
      exit_code = context.Report(closed.error());
    }
    keys += undo.keys();
    too_large += undo.count(UndoKey::Fate::kTooLarge);
  }
  PrintUndoResult(context, moment, undos, request.options.is_dry_run);
  if (exit_code != kOk) {
    context.Warn("the undo is incomplete; repeating it is safe, and finishes it");
    return exit_code;
  }
  if (keys == 0 && std::ranges::none_of(undos, &PrefixUndo::restores_keyspace)) {
    context.Warn("no key had this prefix at that moment; check it, or go further back");
    return kNotFoundOrMismatch;
  }
  return too_large == 0 ? kOk : kRefused;
}

// For a past state that has keyspaces. A prefix selects keys of the default keyspace, as in every
// command, but the empty prefix would pass for all keys.
Result<void> CheckOmittedKeyspaces(const ClientContext& context, const UndoRequest& request) {
  constexpr const char* kCause =
      "this undo leaves out the keys in keyspaces; --keyspace selects one, and --no-keyspaces "
      "confirms the keys outside of them";
  if (request.omits_keyspaces) {
    return {};
  }
  if (request.options.prefix.empty()) {
    return Error{ErrorCode::kInvalidArgument, kCause};
  }
  return request.options.strict.WarnOrStop(kCause, context.streams.err);
}

Result<PastKeyspace> FindPastKeyspace(const ClientContext& context, const UndoRequest& request,
                                      const StoreView& past) {
  const std::string& name = request.options.keyspace.name;
  if (name.empty()) {
    FIRN_TRY_ASSIGN(const auto others, past.ListKeyspaces({}, 1));
    FIRN_TRY(others.empty() ? Result<void>() : CheckOmittedKeyspaces(context, request));
    return PastKeyspace();
  }
  FIRN_TRY_ASSIGN(const std::optional<KeyspaceRow> row, past.FindKeyspace(name));
  if (!row) {
    return Error{ErrorCode::kInvalidArgument,
                 "no such keyspace at that moment: " + Write(Notation::kEscaped, name) +
                     "; check the name, or choose another moment"};
  }
  return PastKeyspace{name,
                      row->number,
                      {.compression = row->compression,
                       .expire_after = std::chrono::milliseconds(row->expire_after_ms)}};
}

// How far the cluster's clocks have jumped ahead since the moment.
Result<UnixTime> FindJumpSince(const FoundMoment& moment, const UndoCluster& cluster,
                               const UndoRequest& request) {
  FIRN_TRY_ASSIGN(const auto archives, FindClusterArchives(cluster, request.from, request.key));
  FIRN_TRY_ASSIGN(const auto later, FindTimeAfterJump(archives, moment));
  FIRN_TRY_ASSIGN(const ReplicaState past, DecodeReplicaState(moment.point.applied.state));
  return later ? later->offset - past.wall_offset() : UnixTime{0};
}

// An undo of only etcd's keys may be unable to reach the port of firn.v1.
Result<bool> NeedsFirnApi(const UndoRequest& request, const StoreView& past) {
  if (request.api == "etcd" || !request.options.keyspace.name.empty()) {
    return request.api != "etcd";
  }
  const std::string& prefix = request.options.prefix;
  const std::string end = PrefixEnd(prefix);
  const SpanCursor rows = past.Scan(
      Span::Range(0, prefix, end.empty() ? std::nullopt : std::optional<std::string_view>(end)));
  FIRN_TRY(rows.status());
  return rows.valid();
}

Outcome UndoInCluster(const ClientContext& context, UndoRequest request) {
  FIRN_TRY_ASSIGN(const UndoCluster cluster, DiscoverCluster(context, request));
  FIRN_TRY_ASSIGN(const FoundMoment moment, AwaitMoment(cluster, request));
  FIRN_TRY(AnnounceMoment(context, request, moment));
  FIRN_TRY_ASSIGN(const std::shared_ptr<Engine> store,
                  WithProgress("reading the archive", [&] { return OpenPastStore(moment); }));
  // Hides the keys that have expired since. To write one would delete the key's present value.
  UnixTime now = MonotonicClock().UnixNow();
  FIRN_TRY_ASSIGN(const bool needs_firn_api, NeedsFirnApi(request, StoreView(store)));
  if (needs_firn_api) {
    FIRN_TRY_ASSIGN(now, NewFirnStore(*context.client, context.options)->Now());
  }
  FIRN_TRY_ASSIGN(const UnixTime jump, FindJumpSince(moment, cluster, request));
  FIRN_TRY_ASSIGN(const StoreView view, StoreView::AtWallTime(store, now - jump));
  if (request.api != "etcd") {
    FIRN_TRY_ASSIGN(request.options.keyspace, FindPastKeyspace(context, request, view));
  }
  const HistoricalReader etcd_rows(store, store->TakeSnapshot());
  return RunUndos(context, request, moment, PastCluster{view, etcd_rows, view.wall_offset() + jump},
                  PlanUndos(context, cluster, request));
}

// An undo needs a moment, so it names the revision of the archive's newest state.
Result<FoundMoment> FindDirectoryMoment(const FoundArchive& archive, const WantedMoment& wanted) {
  Result<FoundMoment> found = FindMoment({&archive, 1}, wanted);
  if (found || found.error().code != ErrorCode::kNotFound ||
      Reaches({&archive, 1}, wanted).value_or(true)) {
    return found;
  }
  FIRN_TRY_ASSIGN(const FoundMoment newest, FindMoment({&archive, 1}, {}));
  return Error{ErrorCode::kNotFound,
               "the history ends at " + DescribePoint(newest.point) +
                   ", before that moment, and later writes may be missing: to go back to that "
                   "older state, pass --revision " +
                   std::to_string(newest.point.sequence.value)};
}

// The moment comes first, because opening a directory with cold tables continues its archive.
Outcome UndoInDirectory(const ClientContext& context, const DirectoryCommand& command,
                        UndoRequest request) {
  StoreFlags& flags = command.store_flags();
  if (!RejectNodeDirectory(flags.directory)) {
    return InvalidRequest(flags.directory + " belongs to a node: name the node with --endpoints");
  }
  FIRN_TRY(AsReply(RequireSource(flags.directory, PathKind::kDatabase)));
  FoundArchive archive{.url = request.archive_url, .member = {}, .store = {}};
  FIRN_TRY_ASSIGN(archive.store, flags.opener->OpenArchive(flags.directory));
  FIRN_TRY_ASSIGN(const FoundMoment moment, FindDirectoryMoment(archive, request.wanted));
  FIRN_TRY(AnnounceMoment(context, request, moment));
  FIRN_TRY_ASSIGN(const std::shared_ptr<Engine> past, WithProgress("reading the archive", [&] {
                    return OpenPastDatabase(moment, flags.directory);
                  }));
  const std::unique_ptr<Store> keys = NewDirectoryStore(DatabaseOf(past));
  if (PastKeyspace& keyspace = request.options.keyspace; !keyspace.name.empty()) {
    FIRN_TRY(keys->SelectKeyspace(keyspace.name));
    FIRN_TRY_ASSIGN(keyspace.options, keys->SelectedKeyspaceOptions());
  } else {
    FIRN_TRY_ASSIGN(const auto others, keys->ListKeyspaces());
    FIRN_TRY(others.empty() ? Result<void>() : CheckOmittedKeyspaces(context, request));
  }
  flags.is_read_only = request.options.is_dry_run;
  flags.opener = &flags.opener->ForReadingArchive();
  FIRN_TRY_ASSIGN(std::unique_ptr<Store> live, command.OpenDirectory());
  std::vector<PrefixUndo> undos;
  undos.emplace_back(context, request.options, PrefixUndo::Api::kDirectory,
                     [&live]() -> Reply<std::unique_ptr<Store>> { return std::move(live); });
  return RunUndos(context, request, moment, *keys->keyspace(), std::move(undos));
}

}  // namespace

void AddUndoCommand(const ClientRoot& root) {
  const DirectoryCommand command(
      root, "undo", "Bring the deleted keys of a prefix back from the archive",
      "  firn undo --prefix user: --to '10m ago' --dry-run\n"
      "  firn undo --prefix /registry/secrets/ --etcd-revision 4711\n"
      "  firn undo --keyspace orders --prefix '' --to '10m ago'\n"
      "  firn undo --data /var/lib/app --prefix user: --to '10m ago'\n"
      "  firn undo --prefix /app/ --to 11:42 --etcd-endpoint db1:2379 --archive "
      "s3://bucket/firn\n\n"
      "Recreates the keys, of both APIs or a directory, that the prefix had then and that are\n"
      "missing now. All other writes since then stay. An interrupted undo can be repeated.\n\n"
      "A key comes back with its former expiry time, or without one if it was permanent, whatever\n"
      "its keyspace's default lifetime. It is left out if that time has passed on the database's\n"
      "clock. A key whose lease is alive is attached to the lease again, and a counter comes back\n"
      "with its sum as its value. A key that is written while the undo runs is kept.\n\n"
      "A dropped keyspace is created with its former options. For an existing keyspace, an empty\n"
      "prefix with --overwrite also restores its former default lifetime, and any compression\n"
      "that was set for it. With --from, the keys can come from a former cluster.\n\n"
      "The exit code is 1 if the prefix had no key at that moment and no keyspace was restored.\n"
      "It is 4 if a key is too large to write.\n",
      StoreAccess::kWrite);
  command.AddKeyspaceFlag();
  const auto& prefix = command.Required("--prefix", "Prefix of the keys; '' means all keys");
  const bool& omits_keyspaces =
      command.Flag("--no-keyspaces", "Undo only the keys outside of keyspaces");
  command.argument("--no-keyspaces").Excludes({"--keyspace"});
  command.OverrideUrlKeyspaceWith("--no-keyspaces");
  const StrictFlag strict(command);
  const MomentFlags moment(command, "--to", strict);
  const bool& is_dry_run = command.Flag("--dry-run", "List what would change, and write nothing");
  const bool& overwrites =
      command.Flag("--overwrite", "Also revert keys that have another value, expiry or lease now");
  const bool& includes_expired =
      command.Flag("--expired", "Also bring back keys whose lease has ended, without a lease");
  const auto& api = command.Option<std::string>("--api", "Only the keys of this API", "",
                                                OneOf({"firn", "etcd"}));
  command.argument("--archive").Help("URL of the archive [as the nodes or the directory name it]");
  const auto& etcd =
      command.Option("--etcd-endpoint", "Address of the etcd API [as the nodes report it]");
  command.LetEtcdEndpointSuffice(
      [&api, command] { return api == "etcd" && command.Has("--archive"); });
  command.AllowWithoutData("--archive");
  command.AllowWithoutData(KeyFlag::kName);
  for (const char* flag : {"--api", "--etcd-endpoint", "--etcd-revision", "--expired", "--from"}) {
    command.ExcludeDataFor(flag);
  }
  command.Run([&, command, strict, moment](const ClientContext& context) -> Outcome {
    const DirectoryOpener& opener = *command.store_flags().opener;
    UndoRequest request{.moment_flags = moment,
                        .options = {.strict = strict,
                                    .prefix = "",
                                    .overwrites = overwrites,
                                    .includes_expired = includes_expired,
                                    .is_dry_run = is_dry_run},
                        .omits_keyspaces = omits_keyspaces,
                        .api = api,
                        .archive_url = opener.archive_flag(),
                        .etcd_url = etcd,
                        .from = moment.from()};
    FIRN_TRY_ASSIGN(request.options.prefix, context.Decode(prefix));
    // The undo selects the keyspace itself, because it may have been dropped.
    request.options.keyspace.name = std::exchange(command.store_flags().keyspace, "");
    if (api == "etcd" && !request.options.keyspace.name.empty()) {
      return Error{ErrorCode::kInvalidArgument,
                   "etcd's API has no keyspaces: omit --api or --keyspace"};
    }
    FIRN_TRY_ASSIGN(request.key, opener.ReadKey());
    FIRN_TRY_ASSIGN(request.wanted, moment.Read());
    if (request.wanted.is_newest()) {
      return Error{ErrorCode::kInvalidArgument,
                   "specify a moment before the mistake: --to, --revision or --etcd-revision"};
    }
    return command.has_directory() ? UndoInDirectory(context, command, request)
                                   : UndoInCluster(context, request);
  });
}

}  // namespace firn::cli
