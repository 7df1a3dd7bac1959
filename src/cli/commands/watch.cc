// SPDX-License-Identifier: Apache-2.0
//
// `firn watch` prints the changes of a prefix as they happen.
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/clock.h"
#include "base/text/timestamp.h"
#include "cli/commands/commands.h"
#include "cli/store/change_feed.h"
#include "cli/store/etcd_connection.h"
#include "cli/store/key_actions.h"
#include "cli/store/store_command.h"
#include "format/expiry.h"
#include "server/stop_signals.h"

namespace firn::cli {

namespace {

// In the order of BatchEntry::Kind.
constexpr const char* kChangeTypes[] = {"put", "del", "del-range", "merge", "add", "append"};

std::string ChangeLine(const ClientContext& context, const KeyChange& change) {
  const BatchEntry& entry = change.entry;
  const char* type = kChangeTypes[static_cast<std::size_t>(entry.kind)];
  const bool is_range = entry.kind == BatchEntry::Kind::kDeleteRange;
  const bool has_value = !is_range && entry.kind != BatchEntry::Kind::kDelete;
  const std::optional<std::string_view> last = has_value ? entry.value : entry.upper;
  if (!context.is_json) {
    return std::to_string(change.revision) + "\t" + type + "\t" + context.Encode(entry.key) +
           (last ? "\t" + context.Encode(*last) : "") + "\n";
  }
  JsonObject json{{"revision", change.revision}, {"type", type}};
  AddBytes(json, "key", entry.key, context.notation);
  if (last) {
    AddBytes(json, is_range ? "end" : "value", *last, context.notation);
  }
  AddExpiry(json, entry.expires, change.lease);
  if (change.write_time) {
    json.Add("write_time", text::Timestamp(UnixTimeOf(*change.write_time)));
  }
  return JsonLine(json);
}

bool HasLostChanges(const Reply<Done>& reply) {
  return !reply && reply.error().kind == client::FailureKind::kScanExpired;
}

int ReportWatchFailure(const ClientContext& context, const client::Failure& failure) {
  if (!HasLostChanges(failure)) {
    return context.Report(failure);
  }
  context.Warn(failure.context);
  context.Warn("to go on, start a watch without --from-revision, and then scan the keys again");
  return kRefused;
}

class WatchLoop {
 public:
  struct Limits {
    std::uint64_t revisions = 0;                      // 0 is no limit.
    std::optional<std::chrono::milliseconds> outage;  // Without one, it retries for ever.
  };

  WatchLoop(const ClientContext& context, ChangeFeed& feed, const server::StopSignals& signals,
            const Limits& limits)
      : context_(context), feed_(feed), signals_(signals), limits_(limits) {}

  int Run() {
    constexpr std::chrono::milliseconds kPollWait{20};
    context_.Warn("watching from revision " + std::to_string(feed_.next_revision()));
    Reply<Done> polled = Done{};
    while (polled && !IsFull() && !AwaitStop({})) {
      polled = feed_.Poll(kPollWait, [this](const KeyChange& change) { return Print(change); });
      if (!polled && polled.error().kind == client::FailureKind::kUnavailable) {
        polled = Resume(polled.error());
      }
    }
    return Finish(polled);
  }

 private:
  int output() const { return ::fileno(context_.streams.out); }
  bool IsFull() const { return limits_.revisions != 0 && revisions_ == limits_.revisions; }

  // Bypasses the stream's buffer, so that a change arrives at once, and a failure belongs to it.
  bool Print(const KeyChange& change) {
    if (change.revision != last_revision_) {
      if (IsFull()) {
        return false;
      }
      last_revision_ = change.revision;
      ++revisions_;
    }
    const std::string line = ChangeLine(context_, change);
    for (std::string_view rest = line; !rest.empty();) {
      const ssize_t count =
          posix::RetryOnEintr([&] { return ::write(output(), rest.data(), rest.size()); });
      if (count < 0) {
        output_error_ = errno;
        return false;
      }
      rest.remove_prefix(static_cast<std::size_t>(count));
    }
    return true;
  }

  // Returns whether a signal has arrived, or the output has ended.
  bool AwaitStop(std::chrono::milliseconds wait) {
    pollfd polled[] = {{.fd = output(), .events = 0, .revents = 0},
                       {.fd = signals_.descriptor(), .events = POLLIN, .revents = 0}};
    if (::poll(polled, std::size(polled), static_cast<int>(wait.count())) > 0 &&
        (polled[0].revents & (POLLERR | POLLHUP)) != 0) {
      output_error_ = EPIPE;
    }
    return output_error_ != 0 || signals_.HasReason();
  }

  // A feed that fails again at once has not ended its outage.
  Reply<Done> Resume(client::Failure cause) {
    constexpr std::chrono::milliseconds kRetryDelay{200};
    constexpr std::chrono::seconds kStableAfter{1};
    context_.Warn(cause.context + "; reconnecting");
    if (!resumed_at_ || clock_.Now() - *resumed_at_ > kStableAfter) {
      outage_start_ = clock_.Now();
    }
    while (cause.kind == client::FailureKind::kUnavailable &&
           (!limits_.outage || clock_.Now() - outage_start_ < *limits_.outage)) {
      if (AwaitStop(kRetryDelay)) {
        return Done{};
      }
      const Reply<Done> connected = feed_.Reconnect();
      if (connected) {
        resumed_at_ = clock_.Now();
        context_.Warn("resumed from revision " + std::to_string(feed_.next_revision()));
        return Done{};
      }
      cause = connected.error();
    }
    return cause;
  }

  // A reader that has closed the pipe has what it wants.
  int Finish(const Reply<Done>& polled) const {
    if (output_error_ == EPIPE) {
      return kOk;
    }
    int exit_code = kOk;
    if (output_error_ != 0) {
      exit_code = context_.Report(posix::SystemError("write", "standard output", output_error_));
    } else if (!polled && polled.error().kind == client::FailureKind::kNoKeyspace) {
      context_.Warn("the keyspace has been dropped, so no more changes follow");
      return kRefused;
    } else if (!polled) {
      exit_code = ReportWatchFailure(context_, polled.error());
    }
    if (!HasLostChanges(polled)) {
      context_.Warn("stopped; to go on, pass --from-revision " +
                    std::to_string(feed_.next_revision()));
    }
    return exit_code;
  }

  const ClientContext& context_;
  ChangeFeed& feed_;
  const server::StopSignals& signals_;
  const Limits limits_;
  std::uint64_t revisions_ = 0;
  std::uint64_t last_revision_ = 0;
  int output_error_ = 0;
  const MonotonicClock clock_{};
  std::chrono::nanoseconds outage_start_{0};
  std::optional<std::chrono::nanoseconds> resumed_at_;
};

// Each attempt begins with another endpoint, because one that is cut off may still answer. It is
// short, so that a signal does not wait for it.
Reply<std::unique_ptr<EtcdConnection>> ConnectForWatch(const StoreCommand& command,
                                                       const ClientContext& context,
                                                       std::size_t attempt) {
  constexpr std::chrono::milliseconds kReconnectTimeout{5'000};
  constexpr std::chrono::milliseconds kReconnectAbsenceTimeout{200};
  if (attempt == 0) {
    return command.ConnectToEtcd(context);
  }
  ClientContext next{.command = context.command,
                     .streams = context.streams,
                     .client_options = context.client_options,
                     .options = context.options};
  client::ClientOptions& options = next.client_options;
  options.timeout = std::min(options.timeout, kReconnectTimeout);
  options.absence_timeout = kReconnectAbsenceTimeout;
  const auto first = static_cast<std::ptrdiff_t>(attempt % options.endpoints.size());
  std::ranges::rotate(options.endpoints, options.endpoints.begin() + first);
  FIRN_TRY_ASSIGN(next.client, AsReply(client::Client::Make(options)));
  return command.ConnectToEtcd(next);
}

Reply<std::unique_ptr<ChangeFeed>> OpenFeed(const StoreCommand& command,
                                            const ClientContext& context,
                                            const FeedRequest& request) {
  switch (command.kind()) {
    case StoreKind::kDirectory: return OpenDirectoryFeed(command.store_flags(), request);
    case StoreKind::kFirn: return OpenFirnFeed(context, command.store_flags().keyspace, request);
    case StoreKind::kEtcd: break;
  }
  return OpenEtcdFeed(
      [&](std::size_t attempt) { return ConnectForWatch(command, context, attempt); }, request);
}

Outcome RunWatch(const StoreCommand& command, const ClientContext& context,
                 const FeedRequest& request, std::uint64_t limit) {
  const Reply<std::unique_ptr<ChangeFeed>> feed = OpenFeed(command, context, request);
  if (!feed) {
    return ReportWatchFailure(context, feed.error());
  }
  FIRN_TRY_ASSIGN(const server::StopSignals signals, server::StopSignals::Install());
  WatchLoop::Limits limits{.revisions = limit, .outage = std::nullopt};
  if (command.Has("--timeout") && !command.has_directory()) {
    limits.outage = context.client_options.timeout;
  }
  return WatchLoop(context, **feed, signals, limits).Run();
}

constexpr const char* kWatchHelp =
    R"(  firn watch --keyspace jobs
  firn watch --etcd --prefix /app/
  firn watch --data /var/lib/app --prefix user: --json
  firn watch --etcd --from-revision 4711 --limit 1

Prints the revision, the type, the key and the value of each change. It resumes after a
lost connection, and fails rather than skip a change. A directory and firn.v1 must keep
changes, as after 'firn flush --keep-changes 1h'.

A watch covers one keyspace, and starts after the last acknowledged write. On a directory it takes
no lock, and follows the writer through restarts. On a cluster it resumes at another of the
endpoints, and repeats no change. It exits with 4 if the changes that it needs are gone.

The type del-range names a first key and an exclusive end, both cut to the prefix. Without an end,
the range reaches to the last key. The end of an etcd lease appears as a del. Only --json shows the
expires, write_time and lease of a change.

If the keyspace is dropped, a watch on a cluster prints all changes and then exits with 4. A watch
on a directory may print a del-range in place of the last changes, so let the watch catch up before
you drop the keyspace.
)";

}  // namespace

void AddWatchCommand(const ClientRoot& root) {
  const StoreCommand command(root, "watch", "Print the changes of a prefix as they happen",
                             kWatchHelp, StoreAccess::kRead);
  command.argument("--timeout")
      .Help("Seconds to wait for a cluster [10 at the start, then for ever]");
  const auto& prefix = command.Option("PREFIX,--prefix", "Watch the keys with this prefix [all]");
  const auto& first = command.Option<std::uint64_t>(
      "--from-revision", "Begin with the changes of this revision [the next]", 0,
      InRange<std::uint64_t>(1, INT64_MAX).Unlisted());
  const auto& limit =
      UnsignedOption(command, "--limit", "Stop after the changes of this many revisions");
  command.Run([&, command](const ClientContext& context) -> Outcome {
    FIRN_TRY(command.RejectLocationAsKey(prefix));
    FIRN_TRY_ASSIGN(const std::string bytes, context.Decode(prefix));
    return RunWatch(command, context,
                    {.keys = SpanOfPrefix(bytes),
                     .first_revision = first == 0 ? std::nullopt : std::optional(first)},
                    limit);
  });
}

}  // namespace firn::cli
