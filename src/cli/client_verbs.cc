// SPDX-License-Identifier: Apache-2.0
#include "cli/client_verbs.h"

#include <algorithm>
#include <chrono>
#include <limits>

#include "base/check.h"
#include "cli/input.h"
#include "cli/output.h"

namespace firn::cli {

// --- Error reporting and output.

namespace {

using client::FailureKind;

int ExitCodeOf(FailureKind kind) {
  switch (kind) {
    case FailureKind::kInvalid: return kInvalidUsage;
    case FailureKind::kRefused: return kWasRefused;
    case FailureKind::kUnavailable: return kNotAvailable;
    case FailureKind::kUnknownOutcome: return kOutcomeUnknown;
    case FailureKind::kScanExpired:
    case FailureKind::kServer:
    case FailureKind::kClosed: break;
  }
  return kOtherFailure;
}

const char* AdviceFor(FailureKind kind) {
  switch (kind) {
    case FailureKind::kInvalid: return "change the command as the message says";
    case FailureKind::kRefused: return "do what the message says, then try again";
    case FailureKind::kUnavailable:
      return "nothing was done; see that the nodes run and --endpoints names them, then try again";
    case FailureKind::kUnknownOutcome: return "it was done or not: look, then decide";
    case FailureKind::kScanExpired: return "begin the scan anew";
    case FailureKind::kServer: return "see the log of that node";
    case FailureKind::kClosed: return "try again";
  }
  return "";
}

// Timeout for asking a node whether it knows a leader.
constexpr std::chrono::milliseconds kLeaderTimeout{500};

// Without a quorum, nodes hold a call until it times out, so its error does not show the cause.
bool IsLeaderless(const Dialogue& dialogue) {
  const client::Reply<v1::GetStatusResponse> status = dialogue.client.Call(
      v1::GetStatusRequest(), {.timeout = kLeaderTimeout, .endpoint = dialogue.options.endpoint});
  return status && status->leader_id() == 0;
}

}  // namespace

int Dialogue::Fail(const client::Failure& failure) const {
  std::fprintf(streams.err, "firn %s: %s\n", verb.c_str(), failure.Describe().c_str());
  const bool ran_out_of_time =
      failure.kind == FailureKind::kUnavailable || failure.kind == FailureKind::kUnknownOutcome;
  if (ran_out_of_time && IsLeaderless(*this)) {
    std::fprintf(streams.err,
                 "firn %s: no leader is known, which takes a majority of the voters; 'firn status' "
                 "shows who runs\n",
                 verb.c_str());
  }
  std::fprintf(streams.err, "firn %s: %s\n", verb.c_str(), AdviceFor(failure.kind));
  return ExitCodeOf(failure.kind);
}

int Dialogue::Fail(const Error& error) const {
  std::fprintf(streams.err, "firn %s: %s\n", verb.c_str(), error.Describe().c_str());
  return error.code == ErrorCode::kInvalidArgument ? kInvalidUsage : kOtherFailure;
}

void Dialogue::Say(const std::string& text) const {
  std::fwrite(text.data(), 1, text.size(), streams.out);
}

// --- Single-key commands: get, put, del, cas.

namespace {

// Runs `verb`, which returns an exit code, or an Error if it failed before sending anything.
template <typename Verb>
int Reporting(const Dialogue& dialogue, Verb verb) {
  const Result<int> exit_code = verb();
  return exit_code ? *exit_code : dialogue.Fail(exit_code.error());
}

int SayRevision(const Dialogue& dialogue, std::uint64_t revision) {
  dialogue.Say(dialogue.is_json ? JsonLine({{"revision", revision}})
                                : "revision " + std::to_string(revision) + "\n");
  return kDone;
}

int SayValue(const Dialogue& dialogue, const KeyArguments& arguments,
             const v1::GetResponse& response) {
  if (dialogue.is_json) {
    Json json{{"found", response.found()}};
    if (response.found()) {
      AddBytes(json, "value", response.value(), dialogue.notation);
      json["revision"] = response.revision();
    }
    dialogue.Say(JsonLine(json));
  } else if (response.found()) {
    dialogue.Say(arguments.is_raw ? response.value() : dialogue.Text(response.value()) + "\n");
  } else {
    std::fprintf(dialogue.streams.err, "firn get: no such key\n");
  }
  return response.found() ? kDone : kNotFoundOrMismatch;
}

Result<std::string> ValueOf(const Dialogue& dialogue, const PutArguments& arguments) {
  if (!arguments.has_value) {
    return ReadInput(arguments.file, dialogue.streams.in);
  }
  if (!arguments.file.empty()) {
    return Error{ErrorCode::kInvalidArgument, "both a value and --file are given, give one"};
  }
  return dialogue.BytesOf(arguments.value);
}

Result<v1::CompareAndSetRequest> Comparison(const Dialogue& dialogue,
                                            const CompareArguments& arguments) {
  const int conditions = (arguments.if_absent ? 1 : 0) + (arguments.has_if_value ? 1 : 0) +
                         (arguments.has_if_revision ? 1 : 0);
  if (conditions != 1) {
    return Error{ErrorCode::kInvalidArgument,
                 "give one of --if-absent, --if-value and --if-revision"};
  }
  if (arguments.has_value == arguments.deletes) {
    return Error{ErrorCode::kInvalidArgument, "give either a new value or --delete"};
  }
  v1::CompareAndSetRequest request;
  FIRN_TRY_ASSIGN(*request.mutable_key(), dialogue.BytesOf(arguments.key));
  if (arguments.if_absent) {
    request.set_absent(true);
  } else if (arguments.has_if_value) {
    FIRN_TRY_ASSIGN(*request.mutable_value(), dialogue.BytesOf(arguments.if_value));
  } else {
    request.set_revision(arguments.if_revision);
  }
  if (arguments.deletes) {
    request.set_delete_(true);
  } else {
    FIRN_TRY_ASSIGN(*request.mutable_new_value(), dialogue.BytesOf(arguments.value));
  }
  return request;
}

}  // namespace

int Get(const Dialogue& dialogue, const KeyArguments& arguments) {
  return Reporting(dialogue, [&]() -> Result<int> {
    v1::GetRequest request;
    FIRN_TRY_ASSIGN(*request.mutable_key(), dialogue.BytesOf(arguments.key));
    if (arguments.may_be_stale) {
      request.mutable_consistency()->mutable_stale()->set_max_age_ms(arguments.stale_ms);
    }
    const client::Reply<v1::GetResponse> response = dialogue.client.Call(request, dialogue.options);
    return response ? SayValue(dialogue, arguments, *response) : dialogue.Fail(response.error());
  });
}

int Delete(const Dialogue& dialogue, const KeyArguments& arguments) {
  return Reporting(dialogue, [&]() -> Result<int> {
    v1::DeleteRequest request;
    FIRN_TRY_ASSIGN(*request.mutable_key(), dialogue.BytesOf(arguments.key));
    const client::Reply<v1::DeleteResponse> response =
        dialogue.client.Call(request, dialogue.options);
    return response ? SayRevision(dialogue, response->revision()) : dialogue.Fail(response.error());
  });
}

int Put(const Dialogue& dialogue, const PutArguments& arguments) {
  return Reporting(dialogue, [&]() -> Result<int> {
    v1::PutRequest request;
    FIRN_TRY_ASSIGN(*request.mutable_key(), dialogue.BytesOf(arguments.key));
    FIRN_TRY_ASSIGN(*request.mutable_value(), ValueOf(dialogue, arguments));
    const client::Reply<v1::PutResponse> response = dialogue.client.Call(request, dialogue.options);
    return response ? SayRevision(dialogue, response->revision()) : dialogue.Fail(response.error());
  });
}

int CompareAndSet(const Dialogue& dialogue, const CompareArguments& arguments) {
  return Reporting(dialogue, [&]() -> Result<int> {
    FIRN_TRY_ASSIGN(const v1::CompareAndSetRequest request, Comparison(dialogue, arguments));
    const client::Reply<v1::CompareAndSetResponse> response =
        dialogue.client.Call(request, dialogue.options);
    if (!response) {
      return dialogue.Fail(response.error());
    }
    if (dialogue.is_json) {
      dialogue.Say(
          JsonLine({{"applied", response->applied()}, {"revision", response->revision()}}));
    } else if (response->applied()) {
      SayRevision(dialogue, response->revision());
    } else {
      std::fprintf(dialogue.streams.err, "firn cas: the condition does not hold\n");
    }
    return response->applied() ? kDone : kNotFoundOrMismatch;
  });
}

// --- Multi-key commands: scan, which prints as it reads, and batch.

namespace {

constexpr std::uint64_t kPageLimit = 10'000;
// The server's default batch limit, less room for the request id.
constexpr std::size_t kBatchBytes = (std::size_t{16} << 20) - 64;

// Returns the exclusive upper bound of a prefix, or "" if there is none.
std::string EndOf(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') {
    prefix.pop_back();
  }
  if (!prefix.empty()) {
    prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  }
  return prefix;
}

Result<v1::ScanRequest> RequestOf(const Dialogue& dialogue, const ScanArguments& arguments) {
  v1::ScanRequest request;
  if (!arguments.prefix.empty()) {
    if (!arguments.start.empty() || !arguments.end.empty()) {
      return Error{ErrorCode::kInvalidArgument, "give either a range or --prefix"};
    }
    FIRN_TRY_ASSIGN(*request.mutable_start(), dialogue.BytesOf(arguments.prefix));
    request.set_end(EndOf(request.start()));
  } else {
    FIRN_TRY_ASSIGN(*request.mutable_start(), dialogue.BytesOf(arguments.start));
    FIRN_TRY_ASSIGN(*request.mutable_end(), dialogue.BytesOf(arguments.end));
  }
  request.set_reverse(arguments.is_reverse);
  request.set_keys_only(arguments.keys_only);
  if (arguments.may_be_stale) {
    request.mutable_consistency()->mutable_stale()->set_max_age_ms(arguments.stale_ms);
  }
  return request;
}

std::string KeyLine(const Dialogue& dialogue, const v1::KeyValue& entry) {
  if (!dialogue.is_json) {
    return dialogue.Text(entry.key()) + "\n";
  }
  Json json;
  AddBytes(json, "key", entry.key(), dialogue.notation);
  return JsonLine(json);
}

// Page tokens are valid only on the node that started the scan, and the requests must be otherwise
// identical.
int ScanPages(const Dialogue& dialogue, v1::ScanRequest request, std::uint64_t limit) {
  std::uint64_t left = limit == 0 ? std::numeric_limits<std::uint64_t>::max() : limit;
  request.set_limit(static_cast<std::uint32_t>(std::min(limit, kPageLimit)));
  client::CallOptions options = dialogue.options;
  const LineFormat format{.notation = dialogue.notation, .is_json = dialogue.is_json};
  while (true) {
    std::string endpoint;
    const client::Reply<v1::ScanResponse> page = dialogue.client.Call(request, options, &endpoint);
    if (!page) {
      return dialogue.Fail(page.error());
    }
    for (const v1::KeyValue& entry : page->entries()) {
      if (left-- == 0) {
        return kDone;
      }
      dialogue.Say(request.keys_only() ? KeyLine(dialogue, entry) : EntryLine(format, entry));
    }
    if (page->next_page_token().empty() || left == 0) {
      return kDone;
    }
    request.set_page_token(page->next_page_token());
    options.endpoint = endpoint;
  }
}

// Totals of the batches applied so far.
struct Progress {
  std::uint64_t operations = 0;
  std::uint64_t batches = 0;
  std::uint64_t revision = 0;
  std::size_t line = 0;  // The last line applied.
};

// A single operation may exceed the batch limit; it is then sent as a Put.
client::Reply<std::uint64_t> Send(const Dialogue& dialogue, const v1::BatchWriteRequest& batch) {
  if (batch.operations_size() == 1 && batch.ByteSizeLong() > kBatchBytes) {
    v1::PutRequest put;
    put.set_key(batch.operations(0).put().key());
    put.set_value(batch.operations(0).put().value());
    FIRN_TRY_ASSIGN(const v1::PutResponse response, dialogue.client.Call(put, dialogue.options));
    return response.revision();
  }
  FIRN_TRY_ASSIGN(const v1::BatchWriteResponse response,
                  dialogue.client.Call(batch, dialogue.options));
  return response.revision();
}

// Earlier batches stay applied when a later one fails, which changes the exit code.
template <typename Problem>
int FailAfter(const Dialogue& dialogue, const Progress& done, const Problem& problem) {
  const int exit_code = dialogue.Fail(problem);
  if (done.batches == 0) {
    return exit_code;
  }
  std::fprintf(dialogue.streams.err,
               "firn batch: the first %llu operations are carried out, those up to line %zu\n",
               static_cast<unsigned long long>(done.operations), done.line);
  return kOutcomeUnknown;
}

void SayDone(const Dialogue& dialogue, const Progress& done) {
  if (dialogue.is_json) {
    Json json{{"operations", done.operations}, {"revision", done.revision}};
    if (done.batches > 1) {
      json["batches"] = done.batches;
    }
    return dialogue.Say(JsonLine(json));
  }
  dialogue.Say(std::to_string(done.operations) + " operations" +
               (done.batches > 1 ? " in " + std::to_string(done.batches) + " batches" : "") +
               ", revision " + std::to_string(done.revision) + "\n");
}

}  // namespace

int Scan(const Dialogue& dialogue, const ScanArguments& arguments) {
  Result<v1::ScanRequest> request = RequestOf(dialogue, arguments);
  return request ? ScanPages(dialogue, *std::move(request), arguments.limit)
                 : dialogue.Fail(request.error());
}

// Input that fits in one batch is read completely before anything is sent.
int Batch(const Dialogue& dialogue, const BatchArguments& arguments) {
  Result<InputLines> input = InputLines::Open(arguments.file, dialogue.streams.in);
  if (!input) {
    return dialogue.Fail(input.error());
  }
  BatchLines lines(*std::move(input), {.notation = dialogue.notation, .is_json = dialogue.is_json},
                   {.operations = arguments.operations_max, .bytes = kBatchBytes});
  Progress done;
  while (true) {
    const Result<v1::BatchWriteRequest> batch = lines.Next();
    if (!batch) {
      return FailAfter(dialogue, done, batch.error());
    }
    if (batch->operations_size() == 0) {
      break;
    }
    const client::Reply<std::uint64_t> revision = Send(dialogue, *batch);
    if (!revision) {
      return FailAfter(dialogue, done, revision.error());
    }
    done.operations += static_cast<std::uint64_t>(batch->operations_size());
    ++done.batches;
    done.revision = *revision;
    done.line = lines.line();
  }
  if (done.batches == 0) {
    return dialogue.Fail(
        Error{ErrorCode::kInvalidArgument, "the batch is empty, write 'put KEY VALUE' lines"});
  }
  SayDone(dialogue, done);
  return kDone;
}

}  // namespace firn::cli
