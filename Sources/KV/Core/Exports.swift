// The interface of this module consists partly of the types of RangeAPI, so its users get both.
@_exported import RangeAPI
