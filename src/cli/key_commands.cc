// SPDX-License-Identifier: Apache-2.0
//
// Commands that read and write keys: get, put, del, cas, scan, batch.
#include <algorithm>
#include <limits>
#include <utility>

#include "base/check.h"
#include "cli/client_command.h"
#include "cli/input.h"

namespace firn::cli {
namespace {

constexpr std::uint64_t kPageLimit = 10'000;
// The server's default batch limit, less room for the request id.
constexpr std::size_t kBatchBytes = (std::size_t{16} << 20) - 64;

// Rejects negative numbers. CLI11 would parse -1 as the largest unsigned value.
const std::uint64_t& UnsignedOption(const Command& command, const char* name, const char* help) {
  const auto check = [](const std::string& text) {
    return text.starts_with('-') ? "must not be negative, got " + text : "";
  };
  return command.Option<std::uint64_t>(name, help, 0, CLI::Validator(check, ""));
}

constexpr const char* kStaleHelp = "Allow data up to this many milliseconds old (0: any age)";

int PrintRevision(const ClientContext& context, std::uint64_t revision) {
  return context.PrintResult({{"revision", revision}},
                             "revision " + std::to_string(revision) + "\n");
}

void AddGet(const ClientRoot& root) {
  const ClientCommand command(root, "get", "Read a key",
                              "  firn get user:1\n"
                              "  firn get --json user:1\n"
                              "  firn get --raw photo:7 > photo.jpg\n");
  const auto& key = command.Required("KEY", "Key to read");
  const bool& raw = command.Flag("--raw", "Print the value unescaped, without a newline");
  const auto& stale_ms = UnsignedOption(command, "--stale", kStaleHelp);
  command.Run([&, command](const ClientContext& context) -> Outcome {
    v1::GetRequest request;
    FIRN_TRY_ASSIGN(*request.mutable_key(), context.Decode(key));
    if (command.Has("--stale")) {
      request.mutable_consistency()->mutable_stale()->set_max_age_ms(stale_ms);
    }
    FIRN_TRY_ASSIGN(const auto response, context.Call(request));
    if (context.is_json) {
      Json json{{"found", response.found()}};
      if (response.found()) {
        AddBytes(json, "value", response.value(), context.notation);
        json["revision"] = response.revision();
      }
      context.Print(JsonLine(json));
    } else if (response.found()) {
      context.Print(raw ? response.value() : context.Encode(response.value()) + "\n");
    } else {
      context.Warn("no such key");
    }
    return response.found() ? kOk : kNotFoundOrMismatch;
  });
}

void AddPut(const ClientRoot& root) {
  const ClientCommand command(root, "put", "Write a key",
                              "  firn put user:1 Alice\n"
                              "  firn put photo:7 --file photo.jpg\n"
                              "  echo -n Bob | firn put user:2\n"
                              "  firn put --hex 00ff 01\n");
  const auto& key = command.Required("KEY", "Key to write");
  const auto& value = command.Option("VALUE", "Value; read from standard input if omitted");
  const auto& file = command.Option("--file", "Read the value from this file");
  command.Run([&, command](const ClientContext& context) -> Outcome {
    v1::PutRequest request;
    FIRN_TRY_ASSIGN(*request.mutable_key(), context.Decode(key));
    if (!command.Has("VALUE")) {
      FIRN_TRY_ASSIGN(*request.mutable_value(), ReadInput(file, context.streams.in));
    } else if (file.empty()) {
      FIRN_TRY_ASSIGN(*request.mutable_value(), context.Decode(value));
    } else {
      return Error{ErrorCode::kInvalidArgument, "specify either a value or --file, not both"};
    }
    FIRN_TRY_ASSIGN(const auto response, context.Call(request));
    return PrintRevision(context, response.revision());
  });
}

void AddDelete(const ClientRoot& root) {
  const ClientCommand command(root, "del", "Delete a key", "  firn del user:1\n");
  const auto& key = command.Required("KEY", "Key to delete");
  command.Run([&](const ClientContext& context) -> Outcome {
    v1::DeleteRequest request;
    FIRN_TRY_ASSIGN(*request.mutable_key(), context.Decode(key));
    FIRN_TRY_ASSIGN(const auto response, context.Call(request));
    return PrintRevision(context, response.revision());
  });
}

void AddCompareAndSet(const ClientRoot& root) {
  const ClientCommand command(root, "cas", "Write or delete a key if a condition holds",
                              "  firn cas lock --if-absent me\n"
                              "  firn cas counter --if-value 7 8\n"
                              "  firn cas lock --if-revision 131072 --delete\n");
  const auto& key = command.Required("KEY", "Key to compare and set");
  const auto& value = command.Option("VALUE", "New value");
  const bool& deletes = command.Flag("--delete", "Delete the key instead of writing it");
  const bool& if_absent = command.Flag("--if-absent", "Require that the key does not exist");
  const auto& if_value = command.Option("--if-value", "Require this current value");
  const auto& if_revision = UnsignedOption(command, "--if-revision", "Require this revision");
  command.Run([&, command](const ClientContext& context) -> Outcome {
    if (int{if_absent} + int{command.Has("--if-value")} + int{command.Has("--if-revision")} != 1) {
      return Error{ErrorCode::kInvalidArgument,
                   "specify exactly one of --if-absent, --if-value and --if-revision"};
    }
    if (command.Has("VALUE") == deletes) {
      return Error{ErrorCode::kInvalidArgument, "specify either a new value or --delete"};
    }
    v1::CompareAndSetRequest request;
    FIRN_TRY_ASSIGN(*request.mutable_key(), context.Decode(key));
    if (if_absent) {
      request.set_absent(true);
    } else if (command.Has("--if-value")) {
      FIRN_TRY_ASSIGN(*request.mutable_value(), context.Decode(if_value));
    } else {
      request.set_revision(if_revision);
    }
    if (deletes) {
      request.set_delete_(true);
    } else {
      FIRN_TRY_ASSIGN(*request.mutable_new_value(), context.Decode(value));
    }
    FIRN_TRY_ASSIGN(const auto response, context.Call(request));
    if (context.is_json) {
      context.Print(JsonLine({{"applied", response.applied()}, {"revision", response.revision()}}));
    } else if (response.applied()) {
      PrintRevision(context, response.revision());
    } else {
      context.Warn("condition failed");
    }
    return response.applied() ? kOk : kNotFoundOrMismatch;
  });
}

// Returns the exclusive upper bound of a prefix, or "" if there is none.
std::string PrefixEnd(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') {
    prefix.pop_back();
  }
  if (!prefix.empty()) {
    prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  }
  return prefix;
}

std::string KeyLine(const ClientContext& context, const v1::KeyValue& entry) {
  if (!context.is_json) {
    return context.Encode(entry.key()) + "\n";
  }
  Json json;
  AddBytes(json, "key", entry.key(), context.notation);
  return JsonLine(json);
}

// Page tokens are valid only on the node that started the scan, and the requests must be otherwise
// identical.
Outcome ScanPages(const ClientContext& context, v1::ScanRequest request, std::uint64_t limit) {
  std::uint64_t left = limit == 0 ? std::numeric_limits<std::uint64_t>::max() : limit;
  request.set_limit(static_cast<std::uint32_t>(std::min(limit, kPageLimit)));
  client::CallOptions options = context.options;
  const LineFormat format{.notation = context.notation, .is_json = context.is_json};
  while (true) {
    std::string endpoint;
    FIRN_TRY_ASSIGN(const auto page, context.client->Call(request, options, &endpoint));
    for (const v1::KeyValue& entry : page.entries()) {
      if (left-- == 0) {
        return kOk;
      }
      context.Print(request.keys_only() ? KeyLine(context, entry) : EntryLine(format, entry));
    }
    if (page.next_page_token().empty() || left == 0 || std::ferror(context.streams.out) != 0) {
      return kOk;  // ClientCommand reports a failed write.
    }
    request.set_page_token(page.next_page_token());
    options.endpoint = endpoint;
  }
}

void AddScan(const ClientRoot& root) {
  const ClientCommand command(root, "scan", "List keys and values in order, separated by a tab",
                              "  firn scan\n"
                              "  firn scan --prefix user: --limit 10\n"
                              "  firn scan a b --reverse --keys-only\n");
  const auto& start = command.Option("START", "Start of the range (inclusive)");
  const auto& end = command.Option("END", "End of the range (exclusive)");
  const auto& prefix = command.Option("--prefix", "List the keys with this prefix");
  const auto& limit = UnsignedOption(command, "--limit", "Maximum number of keys (0: no limit)");
  const bool& reverse = command.Flag("--reverse", "List in descending order");
  const bool& keys_only = command.Flag("--keys-only", "Omit the values");
  const auto& stale_ms = UnsignedOption(command, "--stale", kStaleHelp);
  command.Run([&, command](const ClientContext& context) -> Outcome {
    v1::ScanRequest request;
    if (!prefix.empty()) {
      if (!start.empty() || !end.empty()) {
        return Error{ErrorCode::kInvalidArgument, "specify either a range or --prefix"};
      }
      FIRN_TRY_ASSIGN(*request.mutable_start(), context.Decode(prefix));
      request.set_end(PrefixEnd(request.start()));
    } else {
      FIRN_TRY_ASSIGN(*request.mutable_start(), context.Decode(start));
      FIRN_TRY_ASSIGN(*request.mutable_end(), context.Decode(end));
    }
    request.set_reverse(reverse);
    request.set_keys_only(keys_only);
    if (command.Has("--stale")) {
      request.mutable_consistency()->mutable_stale()->set_max_age_ms(stale_ms);
    }
    return ScanPages(context, std::move(request), limit);
  });
}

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

void AddBatch(const ClientRoot& root) {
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

}  // namespace

void AddKeyCommands(const ClientRoot& root) {
  AddGet(root);
  AddPut(root);
  AddDelete(root);
  AddCompareAndSet(root);
  AddScan(root);
  AddBatch(root);
}

}  // namespace firn::cli
