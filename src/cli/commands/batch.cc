// SPDX-License-Identifier: Apache-2.0
//
// `firn batch` applies lines of operations in atomic batches.
#include <utility>
#include <vector>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/input.h"
#include "cli/common/json_output.h"
#include "cli/store/batch_lines.h"
#include "cli/store/store_command.h"

namespace firn::cli {

namespace {

// Only the source could tell whether its keys have more than the lines show.
constexpr const char* kScanIsNoCopy =
    "lines of 'firn scan' have no expiry times and no keyspaces: to copy keys with those, use "
    "'firn dump | firn load -'";

// Totals of the batches applied so far.
struct BatchProgress {
  std::uint64_t operations = 0;
  std::uint64_t batches = 0;
  std::uint64_t revision = 0;
  std::size_t line = 0;  // The last line applied.
};

Reply<WriteOutcome> WriteOperations(Store& store, const v1::BatchWriteRequest& batch) {
  std::vector<StoreEntry> entries;
  for (const v1::Operation& operation : batch.operations()) {
    entries.push_back(
        operation.has_put()
            ? StoreEntry{.key = operation.put().key(), .value = operation.put().value()}
            : StoreEntry{.key = operation.delete_().key(), .is_delete = true});
  }
  return store.Write(entries);
}

// Input that fits in one batch is read completely before anything is sent.
Outcome SendBatches(const ClientContext& context, Store& store, BatchLines& lines,
                    BatchProgress& done) {
  for (bool has_warned = false;;) {
    FIRN_TRY_ASSIGN(const v1::BatchWriteRequest batch, lines.Next());
    if (!lines.warning().empty() && !std::exchange(has_warned, true)) {
      context.Warn(lines.warning());
    }
    if (batch.operations_size() == 0) {
      break;
    }
    if (done.batches == 0 && lines.is_scan_output()) {
      context.Warn(kScanIsNoCopy);
    }
    FIRN_TRY_ASSIGN(const WriteOutcome written, WriteOperations(store, batch));
    done.revision = written.revision;
    done.operations += static_cast<std::uint64_t>(batch.operations_size());
    ++done.batches;
    done.line = lines.line();
  }
  if (done.batches == 0) {
    return Error{ErrorCode::kInvalidArgument, "the batch is empty; expected 'put KEY VALUE' lines"};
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

Unlike arguments, the input is escaped text: \\, \xNN, \n, \t, \r and \0 are decoded.
The output of 'firn scan' is valid input, but it has no expiry times and only one keyspace.
To copy keys, use 'firn dump' and 'firn load'.

Input that exceeds the default limits of an atomic write is split into several batches. If one of
them fails, the error names the last line that was applied.
)";

}  // namespace

void AddBatchCommand(const ClientRoot& root) {
  const StoreCommand command(root, "batch", "Apply puts and deletes atomically, one per line",
                             kBatchHelp, StoreAccess::kCreate);
  const bool& literal = command.Flag("--literal", "Keep backslashes instead of decoding escapes");
  command.argument("--literal").Excludes({"--escaped", "--hex", "--base64"});
  const auto& file = command.Option("--file", "Read this file instead of standard input");
  const int& size = command.Option(
      "--at-once", "Operations per atomic batch (128 for etcd); longer input is split", 10'000,
      InRange(1, 1'000'000));
  command.Run([&, command](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(InputLines input, InputLines::Open(file, context.streams.in));
    BatchProgress done;
    const int exit_code = context.Report(command.WithStore(context, [&](Store& store) {
      const BatchLimits limits = store.batch_limits();
      BatchLines lines(
          std::move(input),
          {.notation = context.notation, .is_json = context.is_json, .keeps_backslashes = literal},
          {.operations = command.Has("--at-once") ? size : static_cast<int>(limits.entries),
           .bytes = limits.bytes});
      return SendBatches(context, store, lines, done);
    }));
    if (exit_code == kOk || done.batches == 0) {
      return exit_code;
    }
    // Earlier batches stay applied when a later one fails.
    context.Warn("the first " + std::to_string(done.operations) +
                 " operations were applied, up to line " + std::to_string(done.line));
    return kOutcomeUnknown;
  });
}

}  // namespace firn::cli
