"""The question `calls`: one step for all calls of the application, and the findings in its table.

`steps` narrows that step, `observed` splits its run into observations, and `outcomes` judges them in place of the rules.
"""
