// SPDX-License-Identifier: Apache-2.0
#include "replica/archive/member_archive_status.h"

#include <string_view>

namespace firn {

void MemberArchiveStatus::Conceal() {
  constexpr std::string_view kConcealed = "log in and run `firn status`, or see the node's log";
  url.clear();
  for (auto& [duty, error] : health.failures) {
    error.context = kConcealed;
  }
  if (health.status.error) {
    health.status.error->context = kConcealed;
  }
  if (!health.last_gap.empty()) {
    health.last_gap = kConcealed;
  }
}

}  // namespace firn
