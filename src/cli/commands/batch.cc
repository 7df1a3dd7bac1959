// SPDX-License-Identifier: Apache-2.0
//
// `firn batch` checks all lines of its input, and then applies them atomically.
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/input.h"
#include "cli/common/json_output.h"
#include "cli/store/batch_lines.h"
#include "cli/store/key_actions.h"
#include "cli/store/store_command.h"

namespace firn::cli {

namespace {

// Only the source could tell whether its keys expire.
constexpr const char* kScanIsNoCopy =
    "lines of 'firn scan' do not say when their keys expire: copy keys with "
    "'firn dump | firn load -', or pass --no-expiry to store the lines as plain puts";

// Totals of the batches applied so far.
struct BatchProgress {
  std::size_t operations = 0;
  std::uint64_t batches = 0;
  std::uint64_t revision = 0;
};

// Returns the first operations that fit the limits, and at least one.
std::vector<StoreEntry> FirstBatch(std::span<const BatchLine> operations,
                                   const BatchLimits& limits) {
  std::vector<StoreEntry> entries;
  std::size_t bytes = 0;
  for (const BatchLine& operation : operations) {
    bytes += operation.key.size() + operation.value.size() + kEntryOverheadBytes;
    if (!entries.empty() && (entries.size() == limits.entries || bytes > limits.bytes)) {
      break;
    }
    entries.push_back(
        {.key = operation.key, .value = operation.value, .is_delete = operation.is_delete});
  }
  return entries;
}

// Without `at_once`, all operations form one write. Only the store knows whether that is too large,
// because a server's limits are settings.
Outcome SendBatches(const ClientContext& context, Store& store,
                    std::span<const BatchLine> operations, std::optional<std::size_t> at_once,
                    Ttl ttl, BatchProgress& done) {
  FIRN_TRY_ASSIGN(const StoreEntry timed, WithTtl(store, {}, ttl));
  const BatchLimits usual = store.batch_limits();
  const BatchLimits limits = at_once ? BatchLimits{.entries = *at_once, .bytes = usual.bytes}
                                     : BatchLimits{.entries = SIZE_MAX, .bytes = SIZE_MAX};
  while (done.operations < operations.size()) {
    std::vector<StoreEntry> batch = FirstBatch(operations.subspan(done.operations), limits);
    for (StoreEntry& entry : batch) {
      entry.lease = timed.lease;
      entry.ttl = timed.ttl;
    }
    const Reply<WriteOutcome> written = store.Write(batch);
    if (!written) {
      client::Failure failure = written.error();
      const bool may_be_too_large = failure.kind == client::FailureKind::kInvalid ||
                                    failure.cause == rpc::Cause::kMessageTooLarge;
      if (!at_once && may_be_too_large && FirstBatch(operations, usual).size() < batch.size()) {
        failure.context += "; if the input is too large for one atomic write, pass --at-once " +
                           std::to_string(usual.entries) + " to split it";
      }
      return failure;
    }
    done.revision = written->revision;
    done.operations += batch.size();
    ++done.batches;
  }
  JsonObject json{{"operations", done.operations}, {"revision", done.revision}};
  std::string text = std::to_string(done.operations) + " operations";
  if (done.batches > 1) {
    json.Add("batches", done.batches);
    text += " in " + std::to_string(done.batches) + " batches";
  }
  return context.PrintResult(json, text + ", revision " + std::to_string(done.revision) + "\n");
}

constexpr const char* kBatchHelp =
    R"(  printf 'put a 1\nput b two\\x20words\ndel c\n' | firn batch
  firn batch --file operations.txt

Unlike arguments, the input is escaped text: \xNN is any byte. Because \\, \n, \t, \r and \0 may be
meant as text, as in C:\temp, they are refused unless --escaped or --literal says how to read them.
The output of 'firn scan' (KEY, tab, VALUE) has no expiry times, so it is valid input only with
--no-expiry. To copy keys with their expiry times and keyspaces, use 'firn dump' and 'firn load'.

The command checks every line before it writes, and applies all lines or none. Input that exceeds
the limits of an atomic write is refused, unless --at-once splits it into several batches. If one of
those fails, the error names the last line that was applied. --ttl applies to every put.
)";

}  // namespace

void AddBatchCommand(const ClientRoot& root) {
  const StoreCommand command(root, "batch", "Apply puts and deletes atomically, one per line",
                             kBatchHelp, StoreAccess::kCreate);
  const bool& literal = command.Flag("--literal", "Keep backslashes instead of decoding escapes");
  command.argument("--literal").Excludes({"--escaped", "--hex", "--base64"});
  const bool& allows_empty = command.Flag("--allow-empty", "Let 'put KEY' store an empty value");
  const bool& drops_expiry = command.Flag("--no-expiry", "Accept the lines of 'firn scan'");
  const bool& lacks_end =
      command.Flag("--no-final-newline", "A piped last line without a line end is complete");
  const auto& file = command.Option("--file", "Read this file instead of standard input");
  const auto& size = UnsignedOption(command, "--at-once",
                                    "Split the input into atomic batches of this many operations");
  const TtlFlag ttl_flag(command);
  command.Run([&, command, ttl_flag](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const Ttl ttl, ttl_flag.Read());
    if (command.Has("--at-once") && size == 0) {
      return Error{ErrorCode::kInvalidArgument, "--at-once must be positive"};
    }
    const auto at_once = size == 0 ? std::nullopt : std::optional<std::size_t>(size);
    FIRN_TRY_ASSIGN(InputLines lines, InputLines::Open(file, context.streams.in));
    const LineFormat format{.notation = context.notation,
                            .is_json = context.is_json,
                            .keeps_backslashes = literal,
                            .allows_empty = allows_empty,
                            .may_lack_last_line_end = lacks_end};
    FIRN_TRY_ASSIGN(const BatchInput input, ReadBatchLines(lines, format));
    if (input.operations.empty()) {
      return Error{ErrorCode::kInvalidArgument,
                   "the batch is empty; expected 'put KEY VALUE' lines"};
    }
    if (input.is_scan_output && !drops_expiry) {
      return Error{ErrorCode::kInvalidArgument, kScanIsNoCopy};
    }
    BatchProgress done;
    const int exit_code = context.Report(command.WithStore(context, [&](Store& store) {
      return SendBatches(context, store, input.operations, at_once, ttl, done);
    }));
    if (exit_code == kOk || done.batches == 0) {
      return exit_code;
    }
    // Earlier batches stay applied when a later one fails.
    context.Warn("the first " + std::to_string(done.operations) +
                 " operations were applied, up to line " +
                 std::to_string(input.operations[done.operations - 1].line));
    return kOutcomeUnknown;
  });
}

}  // namespace firn::cli
