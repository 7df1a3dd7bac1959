// SPDX-License-Identifier: Apache-2.0
//
// `firn archive list` and `firn archive verify` read an archive, and need no running node.
#include <cstdio>
#include <string>
#include <vector>

#include "archive/restore/exact_moment.h"
#include "archive/restore/history.h"
#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/archive/archive_location.h"
#include "cli/archive/key_flag.h"
#include "cli/archive/key_rotation.h"
#include "cli/archive/moment_flags.h"
#include "cli/commands/commands.h"
#include "cli/common/json_output.h"
#include "cli/common/path_kind.h"
#include "cli/common/progress_ticker.h"
#include "cli/common/text_table.h"
#include "cli/store/directory_opener.h"
#include "replica/restore/archive_catalog.h"
#include "replica/restore/member_search.h"

namespace firn::cli {

namespace {

JsonObject PointJson(const StatePoint& point) {
  JsonObject json{{"time", DescribeTime(point.time)}, {"revision", point.sequence.value}};
  if (const std::optional<ReplicaState> state = ReplicaStateAt(point)) {
    json.Add("etcd_revision", state->etcd.revision);
  }
  return json;
}

TextRow SpanRow(const std::string& member, const HistorySpan& span) {
  const auto range = [](std::uint64_t first, std::uint64_t last) {
    return std::to_string(first) + "-" + std::to_string(last);
  };
  const std::optional<ReplicaState> first = ReplicaStateAt(span.first);
  const std::optional<ReplicaState> last = ReplicaStateAt(span.last);
  return {member.empty() ? "-" : member,
          DescribeTime(span.first.time),
          DescribeTime(span.last.time),
          range(span.first.sequence.value, span.last.sequence.value),
          first && last ? range(first->etcd.revision, last->etcd.revision) : "-",
          std::string(span.DescribeCause())};
}

// A member's history starts when it has received the cluster's data.
void DropTimeBeforeJoining(std::vector<HistorySpan>& history) {
  const auto is_empty = [](const HistorySpan& span) { return IsBeforeJoining(span.last); };
  if (std::erase_if(history, is_empty) > 0 && !history.empty()) {
    history.front().cause = RunCause::kStart;
  }
}

int ListArchives(const std::vector<FoundArchive>& archives, bool is_json) {
  std::vector<TextRow> rows{{"MEMBER", "FROM", "TO", "REVISIONS", "ETCD REVISIONS", "BEGAN WITH"}};
  JsonArray spans;
  int exit_code = kOk;
  for (const FoundArchive& archive : archives) {
    ArchiveStore store(archive.store);
    std::vector<Error> errors;
    Result<std::vector<HistorySpan>> history = ReadHistory(store, &errors);
    for (const Error& error : history ? errors : std::vector{history.error()}) {
      std::fprintf(stderr, "firn archive list: %s\n", error.Describe().c_str());
      exit_code = error.code == ErrorCode::kNotFound ? exit_code : kFailed;
    }
    if (!history) {
      continue;
    }
    if (archive.member) {
      DropTimeBeforeJoining(*history);
    }
    const std::string member = archive.member ? archive.member->name() : "";
    for (const HistorySpan& span : *history) {
      rows.push_back(SpanRow(member, span));
      spans.Append(JsonObject{{"member", member},
                              {"first", PointJson(span.first)},
                              {"last", PointJson(span.last)},
                              {"cause", span.DescribeCause()}});
    }
  }
  std::fputs((is_json ? JsonLine({{"spans", spans}}) : TextTable(rows)).c_str(), stdout);
  return exit_code;
}

Result<int> VerifyArchives(const std::vector<FoundArchive>& archives) {
  int exit_code = kOk;
  for (const FoundArchive& archive : archives) {
    Result<ArchiveReport> report =
        WithProgress("verifying", [&] { return VerifyArchive(archive.store); });
    const bool has_no_base = !report && report.error().code == ErrorCode::kNotFound;
    if (has_no_base && archives.size() > 1) {
      const Result<HistoryPoint> end = ReadLogEnd(archive);
      if (!end && end.error().code == ErrorCode::kNotFound) {
        continue;  // The member has only checked the store.
      }
      FIRN_TRY(end || HasDamage(end) ? Result<void>() : end.error());
    }
    if (has_no_base || HasDamage(report)) {
      report = ArchiveReport{.damage = {report.error()}};
    }
    FIRN_TRY(report);
    for (const Error& damage : report->damage) {
      std::printf("%s\n", damage.context.c_str());
      exit_code = kFailed;
    }
    const std::size_t damaged = report->damage.size();
    const std::string verdict =
        damaged == 0 ? "whole" : std::to_string(damaged) + " damaged or missing";
    std::printf("%s: %s, %s in %s objects\n", LocationOf(*archive.store).c_str(), verdict.c_str(),
                text::RoundedSize(report->bytes).c_str(), std::to_string(report->objects).c_str());
    std::fflush(stdout);
  }
  if (exit_code != kOk) {
    std::fputs(
        "firn archive verify: restores that need these objects fail; use another member (--from) "
        "or an earlier time (--at). A writer with intact data uploads what its newest state lacks "
        "when it restarts\n",
        stderr);
  }
  return exit_code;
}

// Declares the arguments that select archives, and sets an action on those.
void RunOnArchives(const Command& command,
                   std::function<Result<int>(const std::vector<FoundArchive>&)> action) {
  const auto& url = command.Option("URL,--archive", "s3://BUCKET/PREFIX or a directory");
  const auto& directory = command.Option("--data", "Without a URL, use this database's archive");
  const auto& from = FromOption(command);
  command.Run(
      [&, command, key_flag = KeyFlag(command), action = std::move(action)]() -> Result<int> {
        std::string found = url;
        if (!command.Has("URL") && !command.Has("--data")) {
          std::fputs("URL or --data is required\nRun with --help for more information.\n", stderr);
          return kUsage;
        }
        if (!command.Has("URL")) {
          FIRN_TRY(RequireSource(directory, PathKind::kDatabase));
          FIRN_TRY_ASSIGN(found, ReadArchiveUrl(directory));
        }
        FIRN_TRY_ASSIGN(const auto key, key_flag.Read());
        FIRN_TRY_ASSIGN(const auto archives, FindArchives(found, from, key));
        return action(archives);
      });
}

}  // namespace

void AddArchiveCommand(const Command& firn) {
  const Command archive =
      firn.Add("archive", "List or verify a continuous archive, or change its key", R"(Examples:
  firn archive list s3://bucket/firn
  firn archive list --data /var/lib/app
  firn archive verify /mnt/archive

Works on the archive of 'firn serve --archive' or of the library. Only rotate-key changes it.

Exit codes: 0 success, 1 failure or damage, 2 usage error.)");

  const Command list = archive.Add("list", "Show the periods that can be restored", R"(Examples:
  firn archive list s3://bucket/firn
  firn archive list --data /var/lib/app

Each row is a span, in which every moment can be restored. A new span can begin after a crash, a
takeover, a loss of objects, a bulk load or a full backlog. One also begins when a member receives
a snapshot from its leader, which the list shows as a restore.

Exit codes: 0 success, 1 failure or damage, 2 usage error.)");
  const bool& is_json = list.Flag("--json", "Print JSON");
  RunOnArchives(list, [&](const auto& archives) { return ListArchives(archives, is_json); });
  RunOnArchives(archive.Add("verify", "Download and check every object that a restore needs"),
                VerifyArchives);
  AddRotateKeyCommand(archive);
}

}  // namespace firn::cli
