// SwiftPM needs one source file in a C target.
#include "CArgon2.h"
