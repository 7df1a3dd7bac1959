// SPDX-License-Identifier: Apache-2.0
//
// The request of a group (call_grouper.h). It is retried like any other, but ends at a failure that
// one caller may have caused, so that each caller can get its own outcome. Writes that may be
// applied are not sent again: a fence (fence.h) with their request id finds out whether they
// are.
#pragma once

#include <memory>
#include <string>

#include "client/calls/retry_loop.h"
#include "client/database/call_grouper.h"
#include "client/database/errors.h"
#include "client/database/group_ticket.h"

namespace firn::client {

class GroupCall {
 public:
  GroupCall(bool is_write, std::string parts, std::shared_ptr<GroupTicket> ticket);

  // This object must outlive the call.
  CallSpec Spec(RetryLoop& loop);
  // Whether nothing was written, and some callers may succeed on their own.
  bool ShouldSplit(const Failure& failure) const;
  GroupReply ReplyOf(Result<RetryLoop::Answer> answer) const;
  const CallErrors& errors() const { return errors_; }

 private:
  void Review(const Attempt& attempt, Diagnosis& diagnosis);

  const bool is_write_;
  const std::string parts_;
  const std::shared_ptr<GroupTicket> ticket_;  // Only for writes.
  CallErrors errors_{is_write_};
  RequestTag tag_;
  bool may_have_written_ = false;  // Then each further attempt is the fence.
  bool is_rejected_ = false;       // The log says so, and thus no attempt can ever write.
};

}  // namespace firn::client
