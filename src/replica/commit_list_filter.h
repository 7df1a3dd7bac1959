// SPDX-License-Identifier: Apache-2.0
//
// Lets the leader leave commits out of a list. A list is one command, so a commit that it refused
// or delayed would take all the others with it.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "replica/types/commit_list.h"
#include "replica/types/requests.h"

namespace firn {

// Asks `may_run` about each commit, in order, and passes the resulting list and a waiter to
// `submit`. The list goes on even if no commit remains, because the log must record that.
template <typename MayRun, typename Submit>
void SubmitFiltered(const Command& list, CommandWaiter& waiter, const MayRun& may_run,
                    const Submit& submit) {
  std::vector<std::string_view> commits = DecodeCommitList(list.operations).value();
  bool is_changed = false;
  for (std::string_view& commit : commits) {
    if (!commit.empty() && !may_run(ListedCommand(list, commit))) {
      commit = {};
      is_changed = true;
    }
  }
  if (!is_changed) {
    return submit(list, waiter);
  }
  const auto bytes = std::make_shared<std::string>();
  for (const std::string_view commit : commits) {
    AppendListedCommit(*bytes, commit);
  }
  Command filtered = list;
  filtered.operations = *bytes;
  submit(filtered,
         NewWaiter([bytes, &waiter](const CommandReply& reply) { waiter.OnReply(reply); }));
}

}  // namespace firn
