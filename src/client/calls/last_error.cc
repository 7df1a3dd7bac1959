// SPDX-License-Identifier: Apache-2.0
#include "client/calls/last_error.h"

#include "base/text/hex.h"

namespace firn::client {

void LastError::OnAttempt(const std::string& endpoint, const Attempt& attempt,
                          const Diagnosis& diagnosis) {
  Set(endpoint + ": " + attempt.text, CauseOf(attempt));
  if (PredatesDatabaseService(attempt)) {
    text_ += "; upgrade this member to use keyspaces, expiry and changes";
  }
  if (attempt.detail.reason != Reason::kUnspecified) {
    lasting_text_ = diagnosis.remedy == Remedy::kRetrySameNode ? text_ : "";
    lasting_cause_ = cause_;
  } else if (!lasting_text_.empty()) {
    text_ += "; previous error: " + lasting_text_;
    const bool is_unanswered =
        diagnosis.kind == FailureKind::kUnavailable &&
        (cause_ == rpc::Cause::kUnspecified || cause_ == rpc::Cause::kCancelled);
    cause_ = is_unanswered ? lasting_cause_ : cause_;
  }
}

void LastError::OnUnrelatedNode(const std::string& endpoint, const Attempt& attempt,
                                std::uint64_t own_cluster) {
  Set(endpoint + ": this node belongs to cluster " +
          text::HexNumber(attempt.detail.foreign_cluster, 16) +
          ", which shares no data with this handle's cluster " + text::HexNumber(own_cluster, 16) +
          "; check the address, or open the database again to use that cluster",
      CauseOf(attempt));
  lasting_text_ = text_;
  lasting_cause_ = cause_;
}

}  // namespace firn::client
