#ifndef APUS_CYAML_H
#define APUS_CYAML_H

// Exposes libyaml to Swift. Apus uses only its event parser.

#include <yaml.h>

#endif
