// SPDX-License-Identifier: Apache-2.0
//
// `firn get` reads a key.
#include "base/check.h"
#include "cli/client_command.h"
#include "cli/commands/commands.h"

namespace firn::cli {

void AddGetCommand(const ClientRoot& root) {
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

}  // namespace firn::cli
