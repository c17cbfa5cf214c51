"""Draws sentences for a test of the wording: `python -m bench.sentences --seed N [--root DIR]`.

A reader who has not seen the code restates each sentence, and says whether one reading was enough.
Pages, errors and guides each supply a third of the sample. A sentence has at least four words, of which two are not
placeholders, and ends with a period or a question mark. So labels, headings and messages that the code assembles from
fragments are not drawn. The reader sees the text before the sentence. Outside the guides, the rest of its message follows.
"""
