// SPDX-License-Identifier: Apache-2.0
//
// `firn batch` applies lines of operations in atomic batches.
#include <utility>

#include "base/check.h"
#include "cli/batch_lines.h"
#include "cli/client_command.h"
#include "cli/commands/commands.h"
#include "cli/input.h"

namespace firn::cli {

namespace {

// The server's default batch limit, less room for the request id.
constexpr std::size_t kBatchBytes = (std::size_t{16} << 20) - 64;

// Totals of the batches applied so far.
struct Progress {
  std::uint64_t operations = 0;
  std::uint64_t batches = 0;
  std::uint64_t revision = 0;
  std::size_t line = 0;  // The last line applied.
};

// A single operation may exceed the batch limit; it is then sent as a Put.
client::Reply<std::uint64_t> Send(const ClientContext& context,
                                  const v1::BatchWriteRequest& batch) {
  if (batch.operations_size() == 1 && batch.ByteSizeLong() > kBatchBytes) {
    v1::PutRequest put;
    put.set_key(batch.operations(0).put().key());
    put.set_value(batch.operations(0).put().value());
    FIRN_TRY_ASSIGN(const v1::PutResponse response, context.Call(put));
    return response.revision();
  }
  FIRN_TRY_ASSIGN(const v1::BatchWriteResponse response, context.Call(batch));
  return response.revision();
}

// Input that fits in one batch is read completely before anything is sent.
Outcome SendBatches(const ClientContext& context, BatchLines& lines, Progress& done) {
  for (bool has_warned = false;;) {
    FIRN_TRY_ASSIGN(const v1::BatchWriteRequest batch, lines.Next());
    if (!lines.warning().empty() && !std::exchange(has_warned, true)) {
      context.Warn(lines.warning());
    }
    if (batch.operations_size() == 0) {
      break;
    }
    FIRN_TRY_ASSIGN(done.revision, Send(context, batch));
    done.operations += static_cast<std::uint64_t>(batch.operations_size());
    ++done.batches;
    done.line = lines.line();
  }
  if (done.batches == 0) {
    return Error{ErrorCode::kInvalidArgument, "the batch is empty; expected 'put KEY VALUE' lines"};
  }
  Json json{{"operations", done.operations}, {"revision", done.revision}};
  std::string text = std::to_string(done.operations) + " operations";
  if (done.batches > 1) {
    json["batches"] = done.batches;
    text += " in " + std::to_string(done.batches) + " batches";
  }
  return context.PrintResult(json, text + ", revision " + std::to_string(done.revision) + "\n");
}

}  // namespace

void AddBatchCommand(const ClientRoot& root) {
  const ClientCommand command(
      root, "batch", "Apply puts and deletes atomically, one per line",
      "  printf 'put a 1\\nput b two\\\\x20words\\ndel c\\n' | firn batch\n"
      "  firn batch --file operations.txt\n"
      "  firn scan --endpoints old:7101 | firn batch --endpoints new:7101\n\n"
      "Unlike arguments, the input is escaped text: \\\\, \\xNN, \\n, \\t, \\r and \\0 are "
      "decoded.\n");
  const bool& literal = command.Flag("--literal", "Keep backslashes instead of decoding escapes");
  command.app().get_option("--literal")->excludes("--escaped", "--hex", "--base64");
  const auto& file = command.Option("--file", "Read this file instead of standard input");
  const int& size =
      command.Option("--at-once", "Operations per atomic batch; longer input is split", 10'000,
                     CLI::Range(1, 1'000'000));
  command.Run([&](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(InputLines input, InputLines::Open(file, context.streams.in));
    BatchLines lines(
        std::move(input),
        {.notation = context.notation, .is_json = context.is_json, .keeps_backslashes = literal},
        {.operations = size, .bytes = kBatchBytes});
    Progress done;
    const int exit_code = context.Report(SendBatches(context, lines, done));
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
