// SPDX-License-Identifier: Apache-2.0
//
// `firn scan` lists a range of keys, page by page.
#include <algorithm>
#include <limits>
#include <utility>

#include "base/check.h"
#include "cli/batch_lines.h"
#include "cli/client_command.h"
#include "cli/commands/commands.h"
#include "cli/prefix_end.h"

namespace firn::cli {

namespace {

constexpr std::uint64_t kPageLimit = 10'000;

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

}  // namespace

void AddScanCommand(const ClientRoot& root) {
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

}  // namespace firn::cli
