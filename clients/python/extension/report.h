// SPDX-License-Identifier: Apache-2.0
//
// Converts database statistics to dicts and lists, using the names in firn/statistics.h.
#pragma once

#include <vector>

#include "firn/statistics.h"
#include "values.h"

namespace firn::python {

py::dict ReportOf(const Statistics& statistics);
py::dict ReportOf(const RangeEstimate& estimate);
py::list ReportOf(const std::vector<LevelInfo>& levels);

}  // namespace firn::python
