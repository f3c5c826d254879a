"""Messages as they are published and as they are received."""

# Pickles from earlier releases, such as those in a cache, refer to these classes by this module.
from .._common.receipt import Receipt as Receipt
from .codec import Message as Message
