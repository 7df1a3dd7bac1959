// SPDX-License-Identifier: Apache-2.0
#include "base/platform.h"

namespace firn {

bool IsPortableForm() { return FIRN_LINUX_CALLS == 0; }

}  // namespace firn
