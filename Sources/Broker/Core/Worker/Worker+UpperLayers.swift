import Dist
import Inbox
import Policy

extension Worker: UpperLayers {

}
