// SPDX-License-Identifier: Apache-2.0
//
// Sends protocol lines to a node on simulated files. For each line, the node must report an error
// or answer with one parsable line of JSON.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "cli/node/json_message.h"
#include "cli/node/node_testing.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string_view rest(reinterpret_cast<const char*>(data), size);
  firn::node::TestingNode node;
  node.Initialise();
  while (!rest.empty()) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(line.size() == rest.size() ? line.size() : line.size() + 1);
    const std::string answer = node.Say(line);
    if (!answer.starts_with("report: ")) {
      FIRN_CHECK(!answer.contains('\n'), answer);
      FIRN_CHECK(firn::node::ParseMessage(answer).has_value(), answer);
    }
  }
  node.scheduler().RunUntilIdle();
  return 0;
}
