def slope(loss, error):
    """Returns the derivative of a loss."""
    if loss == "l2":
        return 2 * error
    return max(-1, min(1, errro))
