// SPDX-License-Identifier: Apache-2.0
//
// The verbs on many keys: scan, which writes while it reads, and batch.
#include <algorithm>
#include <limits>

#include "base/check.h"
#include "cli/batch_lines.h"
#include "cli/client_verbs.h"
#include "cli/json_text.h"

namespace firn::cli {
namespace {

constexpr std::uint64_t kPageLimit = 10'000;
// What nodes take unless they are told otherwise, with room for the request's id.
constexpr std::size_t kBatchBytes = (std::size_t{16} << 20) - 64;

// The first key behind all that begin with the prefix; empty: there is none.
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

// A scan belongs to the node that began it, which alone knows its page tokens, and no two of its
// requests differ in anything else.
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

// What batches of one input have done so far.
struct Progress {
  std::uint64_t operations = 0;
  std::uint64_t batches = 0;
  std::uint64_t revision = 0;
  std::size_t line = 0;  // The last that was carried out.
};

// A single operation may be larger than a batch.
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

// Operations that are carried out are so even if later ones fail, which changes what that means.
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

// An input that fits one batch is read to its end before anything is sent.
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
